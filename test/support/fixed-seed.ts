import * as fc from 'fast-check'

/**
 * Property tests use the same random values in every run, so a red test always means that something changed.
 * `ROLLCALL_TEST_SEED=2 npm run test:unit` tries other values.
 */
fc.configureGlobal({ seed: Number(process.env['ROLLCALL_TEST_SEED'] ?? 1) })
