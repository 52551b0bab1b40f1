import { test } from 'vitest'

export const IS_WINDOWS = process.platform === 'win32'

/** What Windows lacks. */
type UnixSubject =
  | 'signals'
  | 'Unix sockets'
  | 'file modes'
  | 'symbolic links'
  | 'special files'
  | 'a Unix shell'
  | 'limits of descriptors'

/** `test` for a subject that exists only on Unix. On Windows, the test is skipped with that reason. */
export const onUnix = (subject: UnixSubject): typeof test =>
  IS_WINDOWS
    ? test.extend<{ system: undefined }>({
        system: [({ skip }) => skip(`Windows has no ${subject.replace(/^a /, '')}`), { auto: true }],
      })
    : test
