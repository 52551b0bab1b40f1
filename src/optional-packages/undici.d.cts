import type * as Undici from 'undici'

export function load(): typeof Undici
