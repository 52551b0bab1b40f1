import { hidePasswords } from '../../base/passwords.ts'

/** Parses JSON of the API. The page shows, searches and copies no password of an address, so they all go here. */
export const parseJson = (text: string): unknown =>
  JSON.parse(text, (_, value: unknown) => (typeof value === 'string' ? hidePasswords(value) : value))
