// `ROLLCALL_TEST_CHILD_NODE=/usr/bin/node npm test` starts the child processes of all tests with that Node.
process.execPath = process.env['ROLLCALL_TEST_CHILD_NODE'] ?? process.execPath

// Node then sets its own global dispatcher, before a test imports undici. The built package does the same.
Reflect.get(globalThis, 'Response')
