/**
 * Returns `all` in `npm run test:all` and in `.ci/run all`, and `quick` in other runs, such as `npm test`. A quick run covers the
 * same cases with fewer seeds, nodes or repetitions.
 */
export const effort = (all: number, quick: number): number =>
  process.env['ROLLCALL_TEST_EFFORT'] === 'full' ? all : quick
