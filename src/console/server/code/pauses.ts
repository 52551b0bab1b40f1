import type { AnyNode } from 'acorn'
import type { Step } from './statements.ts'
import { childrenOf, runsLater } from './syntax.ts'

/**
 * Says before which steps of a script the event loop turns. A turn lets watches print, and reports each rejection that has
 * no handler yet. So there is none between a step that may store a promise and a later one that may handle it.
 *
 * A step may handle a promise if it contains one of the words in `#handlers`. While pauses are skipped, a rejection without
 * a handler stops the script only when the script next waits. There is always a pause before a command such as `.exit`, at
 * the end, and after `MAX_BUSY_MS` of `piped-script.ts`.
 */
export class Pauses {
  /** The words of code that may handle a promise. The functions of the script that contain one join them. */
  readonly #handlers = new Set(['await', 'then', 'catch', 'finally', 'Promise'])
  #hasStored = false

  /** Call it with the parts of the script in their order. A command always has a pause before it. */
  before(steps: readonly Step[]): boolean[] {
    for (const step of steps) this.#noteFunctions(step)
    let isHandledLater = false
    const handled = steps.toReversed().map((step) => {
      isHandledLater = step.is === 'complete' && (isHandledLater || this.#handles(step.code))
      return isHandledLater
    })
    return steps.map((step) => {
      const isHeld = handled.pop() === true && this.#hasStored
      this.#hasStored ||= step.is === 'complete' && stores(step.program)
      return !isHeld
    })
  }

  #handles(code: string): boolean {
    return code.split(/[^\w$]+/).some((word) => this.#handlers.has(word))
  }

  #noteFunctions(step: Step): void {
    if (step.is !== 'complete') return
    const nodes = step.program.body.flatMap<AnyNode>((node) =>
      node.type === 'VariableDeclaration'
        ? node.declarations.filter(({ init }) => init && runsLater(init))
        : node,
    )
    for (const node of nodes)
      if (
        'id' in node &&
        node.id?.type === 'Identifier' &&
        this.#handles(step.code.slice(node.start, node.end))
      )
        this.#handlers.add(node.id.name)
  }
}

/** Whether the code assigns something, or declares a global variable that can hold a promise. */
function stores(node: AnyNode, isLocal: boolean = false): boolean {
  if (node.type === 'AssignmentExpression') return true
  if (node.type === 'VariableDeclarator' && !isLocal && node.init && !/Literal|Function/.test(node.init.type))
    return true
  return childrenOf(node).some((child) => stores(child, isLocal || runsLater(node)))
}
