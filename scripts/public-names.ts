import type { Command } from 'commander'
import { buildProgram } from '../src/cli/program.ts'
import { ERROR_CODES } from '../src/base/errors.ts'
import { OPENAPI } from '../src/http/openapi/openapi.ts'
import { METRICS, PROXY_METRICS } from '../src/metrics/definitions.ts'

export const NAMES_FILE = 'test/released/names.txt'

function namesOfCommand(command: Command, parent: string): string[] {
  const path = `${parent} ${command.name()}`
  return [
    path,
    ...command.options.flatMap(({ short, long }) =>
      [short, long].flatMap((flag) => (flag ? `${path} ${flag}` : [])),
    ),
    ...command.commands.flatMap((each) => namesOfCommand(each, path)),
  ]
}

function namesOfRoutes(): string[] {
  type Operations = Readonly<Record<string, { readonly parameters?: readonly { readonly name: string }[] }>>
  return Object.entries(OPENAPI.paths as Readonly<Record<string, Operations>>).flatMap(([path, operations]) =>
    Object.entries(operations).flatMap(([method, { parameters = [] }]) => {
      const route = `route ${method.toUpperCase()} ${path}`
      return [route, ...parameters.map(({ name }) => `${route} ${name}`)]
    }),
  )
}

/** What is public and has no type: commands, flags, routes, their parameters, metrics, their labels, and error codes. */
export function publicNames(): string[] {
  const nothing = (): Promise<void> => Promise.resolve()
  return [
    ...namesOfCommand(buildProgram({ queryConsole: nothing, attach: nothing, runAgent: nothing }), 'command'),
    ...namesOfRoutes(),
    ...Object.entries({ ...METRICS, ...PROXY_METRICS }).flatMap(([name, { type, labels }]) => [
      `metric ${name} (${type})`,
      ...labels.map((label) => `metric ${name} ${label}`),
    ]),
    ...Object.keys(ERROR_CODES).map((code) => `error ${code}`),
  ].sort()
}
