/**
 * The one use of the system clock in this module. It serves code that runs before a process has a
 * context (the folder lock, `pileus join` and `prepare`), and comparisons with file times.
 */
export { systemClock as machineClock } from '#common/clock';
