import { recipe } from '../../embedding/recipes.ts'

/** The writer of the guide, with other values for these constants. */
export function writerWith(constants: Record<string, number>): string {
  let code = recipe('// last-seen.mjs')
  for (const [name, value] of Object.entries(constants)) {
    const line = new RegExp(`^const ${name} = .*`, 'm')
    if (!line.test(code)) throw new Error(`the writer has no constant ${name}`)
    code = code.replace(line, `const ${name} = ${value}`)
  }
  return code
}
