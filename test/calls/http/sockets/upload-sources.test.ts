import { once } from 'node:events'
import { Readable } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, test, vi } from 'vitest'
import { createFetch } from '../../../../src/calls/http/index.ts'
import { addServer, localRegistry, says, type Answer } from '../servers.ts'

const endless = (onClose: () => void) =>
  new Readable({
    read() {
      this.push(Buffer.alloc(16_384))
    },
  })
    .on('close', onClose)
    .on('error', () => undefined)

type Source = (onClose: () => void) => RequestInit['body']

const SOURCES: Record<string, Source> = {
  'a stream of Node': endless,
  'a web stream': (cancel) =>
    new ReadableStream({ pull: (out) => out.enqueue(new Uint8Array(16_384)), cancel }),
  'Readable.toWeb': (onClose) => Readable.toWeb(endless(onClose)),
  async *'a generator'(onClose) {
    try {
      for (;;) yield await setImmediate(Buffer.alloc(16_384))
    } finally {
      onClose()
    }
  },
}

async function upload(answer: Answer, source: Source, init = {}) {
  const registry = await localRegistry()
  const server = await addServer(registry, answer)
  const onClose = vi.fn()
  const body = source(onClose)
  const end = createFetch(registry)('service://Web', { method: 'POST', duplex: 'half', body, ...init })
  return { ...server, onClose, end }
}

describe.each(Object.entries(SOURCES))('%s', (_, source) => {
  test.each([{}, { connection: 'close' }])('is closed after an early response with %o', async (headers) => {
    const { end, onClose } = await upload(says('too much', 413, headers), source)
    expect(await (await end).text()).toBe('too much')
    await expect.poll(() => onClose.mock.calls.length).toBe(1)
  })

  test('stays open if the call fails, as with fetch', async () => {
    const { end, onClose } = await upload(async (request) => {
      await once(request, 'data')
      request.socket.destroy()
    }, source)
    await expect(end).rejects.toMatchObject({ code: 'ROLLCALL_CALL_FAILED' })
    for (let turn = 0; turn < 10; turn++) await setImmediate()
    expect(onClose).not.toHaveBeenCalled()
  })
})

test('a web stream is cancelled if the signal has aborted before the call', async () => {
  const { end, onClose } = await upload(says(''), SOURCES['a web stream'], {
    signal: AbortSignal.abort('late'),
  })
  await expect(end).rejects.toBe('late')
  expect(onClose).toHaveBeenCalledWith('late')
})
