/** Settings of the storage role. */
import { declareSettings, type SettingsOf } from '#common';

const mebibyte = 1024 * 1024;

export const storageNodeSettings = declareSettings({
  logFileBytes: {
    type: 'integer',
    default: 256 * mebibyte,
    min: 64 * 1024,
    max: 1024 * mebibyte,
    about:
      'Size of a device log file. On a small disk it is lowered to 1/256 of the disk, but not below 16 MiB.',
  },
  logAheadBytes: {
    type: 'integer',
    default: mebibyte,
    min: 0,
    max: 64 * mebibyte,
    about:
      'Amount of the log that is zero-filled ahead of small writes, so that a sync updates no file metadata.',
  },
  directLog: {
    type: 'switch',
    default: true,
    about:
      'Write the log with direct I/O. This costs less CPU time, but the first read of a row body or small blob comes from disk.',
  },
  groupBytesMax: {
    type: 'integer',
    default: 4 * mebibyte,
    min: 64 * 1024,
    max: 64 * mebibyte,
    about: 'Maximum size of a group commit: the writes that share one sync.',
  },
  waitingBytesMax: {
    type: 'integer',
    default: 16 * mebibyte,
    min: 64 * 1024,
    max: 1024 * mebibyte,
    about: 'Maximum bytes of queued writes per device. Further writes fail as `busy`.',
  },
  rowCacheBytes: {
    type: 'integer',
    default: 16 * mebibyte,
    min: 0,
    max: 64 * 1024 * mebibyte,
    about: 'Size of the row cache per device.',
  },
  cachedBodyBytesMax: {
    type: 'integer',
    default: 16 * 1024,
    min: 0,
    max: 64 * 1024,
    about: 'Maximum size of an inline body in the row cache.',
  },
  blobCacheMax: {
    type: 'integer',
    default: 1024,
    min: 1,
    max: 1_000_000,
    about:
      'Number of blobs per device whose location and checksums are cached, at up to 4 KiB each.',
  },
  indexCacheBytes: {
    type: 'integer',
    default: 8 * mebibyte,
    min: mebibyte,
    max: 16 * 1024 * mebibyte,
    about:
      'Size of the LevelDB block cache per store. A quarter as much again holds a Bloom filter that saves the lookup of a new key, while the store has at most one key for every two bytes of this cache.',
  },
  indexWriteBufferBytes: {
    type: 'integer',
    default: 4 * mebibyte,
    min: 64 * 1024,
    max: 1024 * mebibyte,
    about: 'Size of the LevelDB write buffer per device. Up to two buffers are in memory.',
  },
  indexTablesMax: {
    type: 'integer',
    default: 2048,
    min: 74,
    max: 50_000,
    about:
      'Number of LevelDB tables per store whose Bloom filters and block indexes stay in memory, at about 70 KiB for a table of 2 MiB. A larger index needs more than one disk read for a lookup.',
  },
  indexFolder: {
    type: 'text',
    default: '',
    about:
      'Existing folder on a faster disk that holds the indexes of all devices of this machine. Indexes are moved at the next start. Empty keeps each index on its device.',
  },
  indexBatchEntries: {
    type: 'integer',
    default: 256,
    min: 1,
    max: 4096,
    about:
      'Number of index entries per LevelDB batch. Smaller batches are written within `upkeepIdleMs`; after a crash they are replayed from the log.',
  },
  checkpointBytes: {
    type: 'integer',
    default: 64 * mebibyte,
    min: 64 * 1024,
    max: 1024 * mebibyte,
    about:
      'Amount of log between index checkpoints, and so the amount that is replayed after a power loss.',
  },
  ownFileBytesMin: {
    type: 'integer',
    default: mebibyte,
    min: 4096,
    max: 4 * mebibyte - 4096,
    about:
      'Minimum size of a blob that gets its own file. Smaller blobs are stored in the log, and so are those of volumes up to twice this size.',
  },
  directBytesMin: {
    type: 'integer',
    default: mebibyte,
    min: 4096,
    max: 1024 * mebibyte,
    about:
      'Minimum size of a blob file that is written with direct I/O. This halves the CPU cost, but the first read comes from disk.',
  },
  gatherBytes: {
    type: 'integer',
    default: 262_144,
    min: 4096,
    max: 16 * mebibyte,
    about: 'Write size for streamed blobs. One chunk is written while the next is buffered.',
  },
  readBufferBytes: {
    type: 'integer',
    default: 8 * mebibyte,
    min: 0,
    max: 1024 * mebibyte,
    about: 'Size of the buffer pool that reads use while aligned memory is exhausted.',
  },
  readCacheFraction: {
    type: 'number',
    default: 0.03,
    min: 0,
    max: 0.5,
    about:
      "Fraction of the machine's memory in which a process may keep large blobs that are read repeatedly. Unused entries are freed within a minute. Up to a quarter as much again holds checksums that make small reads of large blobs cheaper. 0 turns the cache off.",
  },
  freeSlotsMax: {
    type: 'integer',
    default: 256,
    min: 0,
    max: 100_000,
    about: 'Maximum number of deleted blob files that are kept for reuse.',
  },
  freeSlotBytesMax: {
    type: 'integer',
    default: 1024 * mebibyte,
    min: 0,
    max: 1024 * 1024 * mebibyte,
    about:
      'Maximum total size of deleted blob files that are kept for reuse, which costs a fifth of a new file. They are removed after two minutes without use, and when space runs low.',
  },
  openBlobFilesMax: {
    type: 'integer',
    default: 1024,
    min: 1,
    max: 100_000,
    about:
      'Maximum number of open blob files per device. Fewer are kept if all devices together would exceed an eighth of `ulimit -n`.',
  },
  diskCallsMax: {
    type: 'integer',
    default: 3,
    min: 1,
    max: 64,
    about:
      'Maximum number of concurrent blob reads and writes per store of a device, and separately of row reads.',
  },
  diskHungMs: {
    type: 'integer',
    default: 2000,
    min: 500,
    max: 600_000,
    about:
      'Time without progress after which a disk is set aside as hung, provided that the other disks of the machine respond. A hard disk gets 13 seconds more, to spin up.',
  },
  diskSlowMs: {
    type: 'integer',
    default: 250,
    min: 10,
    max: 600_000,
    about:
      'Mean latency above which a disk is set aside as slow, provided that it lasts five seconds and is eight times that of the other disks of the machine.',
  },
  smartIntervalMs: {
    type: 'integer',
    default: 1_800_000,
    min: 0,
    max: 604_800_000,
    about: 'Interval at which `smartctl`, if installed, checks each drive. 0 turns the checks off.',
  },
  scansMax: {
    type: 'integer',
    default: 1,
    min: 1,
    max: 64,
    about: 'Maximum number of concurrent scans and listings per device.',
  },
  scanPauseMsMax: {
    type: 'integer',
    default: 30,
    min: 0,
    max: 1000,
    about:
      'Longest pause between two large listings of a device while it has writes in flight. 0 gives writes no priority.',
  },
  waitingMax: {
    type: 'integer',
    default: 4096,
    min: 1,
    max: 1_000_000,
    about: 'Maximum number of queued requests per device. Further requests fail as `busy`.',
  },
  reserveBytes: {
    type: 'integer',
    default: 512 * mebibyte,
    min: 0,
    max: 1024 * 1024 * mebibyte,
    about:
      'Free space of a file system below which its devices reject new data. Deletions, trims, compaction, logs and the database use this reserve.',
  },
  compactBelowFraction: {
    type: 'number',
    default: 0.5,
    min: 0,
    max: 0.95,
    about:
      'Fraction of live data at or below which a log file is compacted. The threshold rises when the disk is nearly full, and when deletions have ended.',
  },
  compactionRestRatio: {
    type: 'number',
    default: 3,
    min: 0,
    max: 1000,
    about:
      'Pause of compaction and scrubbing, as a multiple of their working time, for each disk and for each worker: 3 limits them to a quarter of the time of either. The pause triples under client load if space is plentiful, and shrinks when the disk is nearly full.',
  },
  upkeepIdleMs: {
    type: 'integer',
    default: 1000,
    min: 1,
    max: 3_600_000,
    about:
      'Interval at which a device checks for compaction work. It stops a few minutes after its last write.',
  },
});

export type StorageNodeSettings = SettingsOf<typeof storageNodeSettings>;
