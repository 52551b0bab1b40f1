// A test runner gives each test file globals of its own. An object from Node itself then fails `instanceof`.

export const hasTag = (value: unknown, tag: string): boolean =>
  Object.prototype.toString.call(value) === `[object ${tag}]`

export const isError = (value: unknown): value is Error =>
  value instanceof Error || hasTag(value, 'Error') || hasTag(value, 'DOMException')

export const isBytes = (value: unknown): value is Uint8Array => hasTag(value, 'Uint8Array')

export const isBlob = (value: unknown): value is Blob => hasTag(value, 'Blob') || hasTag(value, 'File')

export const isMap = (value: unknown): value is ReadonlyMap<unknown, unknown> => hasTag(value, 'Map')

export const isPromise = (value: unknown): value is Promise<unknown> => hasTag(value, 'Promise')

export const isAbortSignal = (value: unknown): value is AbortSignal =>
  value instanceof AbortSignal || (hasTag(value, 'AbortSignal') && 'throwIfAborted' in (value as object))
