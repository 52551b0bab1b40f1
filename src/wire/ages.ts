import type { NodeId } from '../core/frame.ts'
import { checkCount, invalid } from './check.ts'
import type { Ages } from './generated/rollcall.ts'
import { sha256 } from './hash.ts'

export type { Ages }

/** The tag of a node, how long ago it was last known to live, and the `beatMark` of its newest head that the sender can offer. */
export type AgeRow = readonly [tag: number, ageMs: number, mark: number]

const ROW_BYTES = 8
const MAX_UINT16 = 0xffff
/** They fit into one probe. */
const MAX_ROWS = 16_000

/** Four bytes stand for an incarnation of a node. The second tag is used if another node has the same first one. */
export function tagsOf(node: NodeId, incarnation: number): number[] {
  const hash = Buffer.from(sha256(`${node}\n${incarnation}`, 'hex'), 'hex')
  return [hash.readInt32BE(0), hash.readInt32BE(4)]
}

/** The mark of a node that the sender would not offer in a sync. */
export const NO_MARK = 0
/** The mark of a node whose death a dial has proved to the sender. */
export const DEAD_MARK = MAX_UINT16
const BEAT_MARKS = MAX_UINT16 - 1

/** The number of a beat in two bytes. */
export const beatMark = (beat: number): number => 1 + (beat % BEAT_MARKS)

/** Marks wrap around, so one is later if it is ahead by less than half of their range. */
export function isLaterMark(mark: number, beat: number): boolean {
  const ahead = (mark - beatMark(beat) + BEAT_MARKS) % BEAT_MARKS
  return ahead > 0 && ahead < BEAT_MARKS / 2
}

/** Ages are rounded up, so that none gets younger on its way. */
export function encodeRows(all: readonly AgeRow[]): Pick<Ages, 'rows' | 'unitMs'> {
  const unitMs = Math.ceil(all.reduce((most, row) => Math.max(most, row[1]), 1) / MAX_UINT16)
  const rows = Buffer.allocUnsafe(ROW_BYTES * Math.min(all.length, MAX_ROWS))
  const view = new DataView(rows.buffer, rows.byteOffset, rows.length)
  let at = 0
  for (const row of all) {
    if (at === rows.length) break
    view.setInt32(at, row[0])
    view.setUint16(at + 4, Math.max(0, Math.ceil(row[1] / unitMs)))
    view.setUint16(at + 6, row[2])
    at += ROW_BYTES
  }
  return { rows, unitMs }
}

export function readRows({ rows, unitMs }: Ages, read: (...row: AgeRow) => void): void {
  const view = new DataView(rows.buffer, rows.byteOffset, rows.length)
  for (let at = 0; at < rows.length; at += ROW_BYTES)
    read(view.getInt32(at), view.getUint16(at + 4) * unitMs, view.getUint16(at + 6))
}

/** Throws `ROLLCALL_FRAME_INVALID`. */
export function checkAges({ rows, unitMs, epoch, clockMs, receiverClockMs }: Ages): void {
  checkCount('epoch', epoch, 1)
  checkCount('unit_ms', unitMs, 1)
  if (!Number.isFinite(clockMs - receiverClockMs))
    throw invalid(`the clocks of ages must be finite, but are ${clockMs} and ${receiverClockMs}`)
  if (rows.length % ROW_BYTES !== 0)
    throw invalid(`the rows of ages have ${rows.length} bytes, which is no multiple of ${ROW_BYTES}`)
}
