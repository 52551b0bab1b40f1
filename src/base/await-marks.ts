// Tells which promise is waiting for the async function that runs at this moment. V8's async stack traces list the functions
// that await it, directly or through others. They cost nothing until one is taken. An `AsyncLocalStorage` would tell
// only who has started the function, and that caller may go on with other work instead of waiting.
//
// A trace ends at a callback, at a promise that is awaited twice, and in code that was compiled to generators. So a waiter can be missed, but none is made up.

/** Deeper than the middleware of a framework. */
const MAX_FRAMES = 500

let count = 0

/** Stands for a promise in a stack trace. Nothing else may await that promise. */
export class AwaitMark {
  readonly #promise: Promise<void>
  #name: string | undefined

  constructor(promise: Promise<void>) {
    this.#promise = promise
  }

  /** The name of a function that awaits the promise. The first read starts that function. */
  get name(): string {
    if (this.#name !== undefined) return this.#name
    const wait = async (): Promise<void> => {
      await this.#promise
    }
    void Object.defineProperty(wait, 'name', { value: (this.#name = `rollcall_mark_${count++}`) })()
    return this.#name
  }
}

/** The one whose promise waits for the present async function. */
export function findWaiting<Item extends { readonly mark: AwaitMark }>(
  items: Iterable<Item>,
): Item | undefined {
  const byName = new Map([...items].map((item) => [item.mark.name, item]))
  return byName.get(/rollcall_mark_\d+/.exec(namesOnStack())?.[0] ?? '')
}

/** The usual format would load the source maps of the program, which can take a second. */
function namesOnStack(): string {
  const settings = {
    stackTraceLimit: MAX_FRAMES,
    prepareStackTrace: (_: Error, sites: NodeJS.CallSite[]): string =>
      sites.map((site) => site.getFunctionName()).join(),
  }
  const before = Object.keys(settings).map((key): [string, unknown] => [key, Reflect.get(Error, key)])
  // Unlike an assignment, this does not throw if `Error` is frozen.
  for (const [key, value] of Object.entries(settings)) Reflect.set(Error, key, value)
  const { stack = '' } = new Error()
  for (const [key, value] of before) Reflect.set(Error, key, value)
  return stack
}
