import type { Command } from 'commander'

/** The shells that `rollcall completion` supports. */
export const SHELLS = ['bash', 'zsh', 'fish'] as const

export type Shell = (typeof SHELLS)[number]

/** What can follow a command. No word needs quotes in a shell. */
interface Place {
  /** The names of the command and its parents, such as `rollcall/lever/freeze`. */
  readonly path: string
  /** Commands, and the choices of arguments. */
  readonly words: readonly string[]
  readonly flags: readonly string[]
  /** The flags that need a value. */
  readonly valueFlags: readonly string[]
}

/** Returns the script that makes a shell complete the commands and flags of the program. Values complete as file names. */
export const completionScript = (program: Command, shell: Shell): string =>
  SCRIPTS[shell](placesOf(program, program.name()))

function placesOf(command: Command, path: string): Place[] {
  const { commands, options, registeredArguments } = command
  const place = {
    path,
    words: [
      ...commands.map((each) => each.name()),
      ...registeredArguments.flatMap(({ argChoices = [] }) => argChoices),
    ],
    flags: [...options.flatMap(({ long }) => long ?? []), '--help'],
    valueFlags: options.flatMap(({ long, required }) => (required ? (long ?? []) : [])),
  }
  return [place, ...commands.flatMap((each) => placesOf(each, `${path}/${each.name()}`))]
}

/** Bash and zsh share this function. It gets the words up to the cursor, and prints the candidates for the last one. */
const candidatesFunction = (places: readonly Place[]): string => `_rollcall_candidates() {
  local place=rollcall is_value=
  while [ $# -gt 1 ]; do
    if [ -n "$is_value" ]; then
      is_value=
    else
      case "$place/$1" in
        ${commandPaths(places).join('|')}) place="$place/$1" ;;
        ${flagPaths(places).join('|')}) is_value=yes ;;
      esac
    fi
    shift
  done
  [ -z "$is_value" ] || return 0
  case "$place/$1" in
${places
  .toReversed()
  .map(({ path, flags }) => `    ${path}/-*) echo '${flags.join(' ')}' ;;`)
  .join('\n')}
${places
  .toReversed()
  .map(({ path, words }) => `    ${path}/*) echo '${words.join(' ')}' ;;`)
  .join('\n')}
  esac
}`

const commandPaths = (places: readonly Place[]): string[] => places.slice(1).map(({ path }) => path)

const flagPaths = (places: readonly Place[]): string[] =>
  places.flatMap(({ path, valueFlags }) => valueFlags.map((flag) => `${path}/${flag}`))

const SCRIPTS: Readonly<Record<Shell, (places: readonly Place[]) => string>> = {
  bash: (places) => `${candidatesFunction(places)}
_rollcall() {
  COMPREPLY=($(compgen -W "$(_rollcall_candidates "\${COMP_WORDS[@]:1:COMP_CWORD}")" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _rollcall rollcall
`,
  zsh: (places) => `${candidatesFunction(places)}
_rollcall() {
  compadd -- $(_rollcall_candidates "\${(@)words[2,CURRENT]}") || _files
}
compdef _rollcall rollcall
`,
  fish: (places) => `function __rollcall_is_at
  set -l place rollcall
  set -l is_value
  for word in (commandline -opc)[2..]
    if test -n "$is_value"
      set is_value
    else if contains -- $place/$word ${commandPaths(places).join(' ')}
      set place $place/$word
    else if contains -- $place/$word ${flagPaths(places).join(' ')}
      set is_value yes
    end
  end
  test $place = $argv[1]
end
${places.flatMap(fishLines).join('\n')}
`,
}

function fishLines({ path, words, flags, valueFlags }: Place): string[] {
  const start = `complete -c rollcall -n '__rollcall_is_at ${path}'`
  return [
    `${start} -f -a '${words.join(' ')}'`,
    ...flags.map((flag) => `${start} -l ${flag.slice(2)}${valueFlags.includes(flag) ? ' -r -F' : ''}`),
  ]
}
