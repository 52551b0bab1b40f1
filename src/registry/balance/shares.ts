export { divide, isShifted } from './lever-shares.ts'
