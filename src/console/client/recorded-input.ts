import { clearScreenDown, createInterface, cursorTo, moveCursor } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import stringWidth from 'fast-string-width'

const CTRL_C = '\x03'

export interface RecordedInput {
  /** Call it with all that is written to the output, so that it knows the prompt. */
  readonly shown: (text: string) => void
  readonly close: () => void
}

/**
 * Reads lines at a terminal while the output goes into a pipe, as with `| tee`. It takes the keys itself, because Ctrl-C would
 * otherwise end all programs of the pipe. A line is edited on the terminal, and then moves to the output, so the record has it.
 */
export function recordInput(
  {
    input,
    output,
    terminal,
  }: {
    readonly input: Readable & { setRawMode?(isRaw: boolean): unknown }
    readonly output: Writable
    readonly terminal: NodeJS.WritableStream
  },
  send: (text: string) => void,
  end: () => void,
): RecordedInput {
  const editor = createInterface({ input, output: terminal, terminal: true, prompt: '' })
  const shown = (text: string): void => {
    editor.setPrompt((editor.getPrompt() + text).split('\n').at(-1) ?? '')
  }
  const record = (line: string): void => {
    output.write(`${line}\n`)
    shown('\n')
  }
  /** The other end of the pipe has printed the prompt, and will print the line. */
  const erase = (rows: number): void => {
    moveCursor(terminal, 0, -rows)
    cursorTo(terminal, stringWidth(editor.getPrompt()))
    clearScreenDown(terminal)
  }
  editor.on('line', (line) => {
    const { columns = Infinity } = terminal as Partial<NodeJS.WriteStream>
    erase(1 + Math.floor(stringWidth(editor.getPrompt() + line) / (columns || Infinity)))
    record(line)
    send(`${line}\n`)
  })
  editor.on('SIGTSTP', () => {
    input.setRawMode?.(false)
    // As the terminal would, this stops all programs of the pipe. It returns when they continue.
    process.kill(0, 'SIGTSTP')
    input.setRawMode?.(true)
  })
  editor.on('SIGINT', () => {
    editor.write('', { ctrl: true, name: 'e' })
    editor.write('', { ctrl: true, name: 'u' })
    record('^C')
    send(CTRL_C)
  })
  editor.once('close', end)
  return { shown, close: () => editor.off('close', end).close() }
}
