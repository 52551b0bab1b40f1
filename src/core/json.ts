/** A value that JSON represents unchanged. */
export type Json = string | number | boolean | null | readonly Json[] | { readonly [key: string]: Json }

/** A JSON value as a caller may give it. A property that is `undefined` is left out. */
export type JsonInput = Json | readonly JsonInput[] | { readonly [key: string]: JsonInput | undefined }

export type JsonObject = { readonly [key: string]: Json }
