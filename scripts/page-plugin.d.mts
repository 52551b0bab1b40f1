import type { Plugin } from 'vite'

export const pagePlugin: Plugin
