// Node sets its own global dispatcher, before a test imports undici. The built package does the same.
Reflect.get(globalThis, 'Response')
