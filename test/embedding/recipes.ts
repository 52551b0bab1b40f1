import { readPage, readPages, snippetsOf } from '../docs/pages.ts'

/** The README and the example come first, because other pages may repeat a command of theirs. */
const blocks = [...['README.md', 'examples/deploy/README.md'].map(readPage), ...readPages()].flatMap(
  snippetsOf,
)

/** The first block of code in the manual that has this text. */
export function recipe(text: string): string {
  const block = blocks.find(({ code }) => code.includes(text))
  if (block === undefined) throw new Error(`the manual has no block with ${text}`)
  return block.code.trim()
}

/** The blocks whose first comment names these files. */
export const recipeFiles = (...names: string[]) =>
  Object.fromEntries(names.map((name) => [name, recipe(`// ${name}`)]))

/** Lets a recipe answer later than `settleMs`, so that requests are open when its server closes. */
export function slowed(code: string): string {
  const answer = "response.end('paid')"
  if (!code.includes(answer)) throw new Error(`the recipe lacks ${answer}`)
  return code.replace(answer, `setTimeout(() => ${answer}, 1_500)`)
}

/** The Billing of the README, slowed. It joins the caller, so that several can run. */
export const BILLING = slowed(recipe('// billing.mjs')).replace('listen:', 'join:')

/** The caller of the README. On a busy machine, Billing may need more than the 5 s that a call waits by default. */
export const ORDERS = recipe('// orders.mjs').replace("'/invoices/7'", '$&, { deadlineMs: 80_000 }')
