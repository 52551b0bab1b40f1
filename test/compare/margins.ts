import { periodsOf, type Story } from '../promises/story.ts'
import type { Figures } from './figures.ts'

export type Figure = keyof Figures

/** How much a figure may rise by chance. Any change of the packets gives the nodes other neighbours, and other moments for their probes. */
function marginsOf(day: Story, before: Figures): Figures {
  const seconds = periodsOf(day.options[0]!).downPeriodMs / 5 / 1_000
  return {
    listed: seconds,
    killed: seconds,
    stopped: seconds,
    silentShare: 0.1,
    falseDowns: before.falseDowns / 2,
    suspicions: before.suspicions / 2 + day.options.length,
    quietSuspicions: 0,
    failingDials: 0,
    messages: before.messages / 5 + 10,
    ready: before.ready / 4 + 0.5,
  }
}

/** The figures that are clearly higher in `after`. */
export function worseFigures(day: Story, before: Figures, after: Figures): Figure[] {
  const margins = marginsOf(day, before)
  return (Object.keys(margins) as Figure[]).filter((name) => after[name] > before[name] + margins[name])
}
