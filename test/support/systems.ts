import { test } from 'vitest'

export const IS_WINDOWS = process.platform === 'win32'

/** What Windows lacks. */
type UnixSubject =
  | 'signals'
  | 'Unix sockets'
  | 'file modes'
  | 'symbolic links for ordinary users'
  | 'special files'
  | 'Unix shell'
  | 'systemd'

/** `test` for a subject that exists only on Unix. On Windows, the test is skipped with that reason. */
export const onUnix = (subject: UnixSubject): typeof test =>
  IS_WINDOWS
    ? test.extend<{ system: undefined }>({
        system: [({ skip }) => skip(`Windows has no ${subject}`), { auto: true }],
      })
    : test
