/** The interfaces and utilities that all modules share. */
export * from './amounts.ts';
export * from './bounds.ts';
export * from './clock.ts';
export * from './crc/crc.ts';
export { Crc64Nvme } from './crc/crc64.ts';
export * from './crypto/aes-gcm.ts';
export * from './disk.ts';
export * from './documents/files.ts';
export * from './documents/printable.ts';
export * from './documents/suspect-document.ts';
export * from './documents/typing-hints.ts';
export * from './errno.ts';
export * from './failure.ts';
export * from './http/client.ts';
export * from './http/forwarding.ts';
export * from './http/listener.ts';
export * from './http/outgoing.ts';
export * from './http/ranges.ts';
export * from './http/trusted-proxies.ts';
export * from './if-there.ts';
export * from './kept-memory.ts';
export * from './lent-buffers.ts';
export * from './log.ts';
export { AlignedPool, alignedPool, isAligned } from './memory/aligned-pool.ts';
export { allocateSmallPages } from './memory/aligned-region.ts';
export * from './memory/canaries.ts';
export type { Connection } from './memory/connection-memory.ts';
export * from './memory/filling.ts';
export * from './memory/in-flight-map.ts';
export * from './memory/memoize-weakly.ts';
export * from './memory/memory-budget.ts';
export * from './memory/memory-limit.ts';
export * from './memory/poison.ts';
export * from './memory/read-into.ts';
export * from './memory/read-now.ts';
export * from './memory/transfer.ts';
export * from './memory-disk.ts';
export * from './memory-kept.ts';
export * from './metrics.ts';
export * from './net.ts';
export * from './random.ts';
export * from './server-tls.ts';
export * from './settings.ts';
export * from './settings-reference.ts';
export * from './shares/current-tenant.ts';
export * from './shares/fair-gate.ts';
export * from './shares/long-loops.ts';
export * from './shares/pacer.ts';
export * from './shares/rate-limiter.ts';
export * from './shares/shares.ts';
export * from './snappy.ts';
export { dieWithParent } from './system/parent-death.ts';
export * from './tallies.ts';
export * from './text.ts';
export { memoryThreads } from './threads/memory-threads.ts';
export { soleThread, ThreadCalls } from './threads/thread-calls.ts';
export { type Locks, ThreadLocks } from './threads/thread-locks.ts';
export * from './time/iso-time.ts';
export * from './time/poll.ts';
export * from './time/retry.ts';
export * from './time/stored-times.ts';
export * from './utf8.ts';
export { Budget, threadProcessorMs, type Usage } from './work/budget.ts';
export { shrinkWhenIdle } from './work/idle-caches.ts';
export * from './work/idleness.ts';
export { inParallel } from './work/in-parallel.ts';
export { type RepeatableTask, runInlineFirst } from './work/inline-first.ts';
export { JobPauses } from './work/job-pauses.ts';
export * from './work/jobs.ts';
export * from './work/observers.ts';
export type { ProcessContext } from './work/process-context.ts';
export { readAhead } from './work/read-ahead.ts';
export {
  inProcessPool,
  type Task,
  type TaskContext,
  type TaskFunction,
  type TaskHost,
  type TaskPool,
} from './work/task.ts';
export { threadPool } from './work/thread-pool.ts';
export * from './work/work-health.ts';
