import { afterAll } from 'vitest'
import { removeFolders } from './project.ts'

afterAll(removeFolders)
