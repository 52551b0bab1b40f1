import type { ListedEntry, TopicCount } from '../../questions/subject.ts'
import { printTable, type Columns } from './table.ts'

const TOPIC: Columns<TopicCount> = {
  topic: ({ topic }) => topic,
  entries: ({ entries }) => String(entries),
}

const ENTRY: Columns<ListedEntry> = {
  key: ({ key }) => key,
  node: ({ node, nodeName }) => nodeName || node,
  meta: ({ meta }) => JSON.stringify(meta),
}

export const printTopics = (topics: readonly TopicCount[], width: number): string =>
  printTable(topics, TOPIC, width)

export const printEntries = (entries: readonly ListedEntry[], width: number): string =>
  entries.length === 0 ? '(no entries)' : printTable(entries, ENTRY, width)
