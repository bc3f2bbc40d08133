/** NBD protocol constants (doc/proto.md of the NetworkBlockDevice project). */

export const initMagic = Buffer.from('NBDMAGIC');
export const optionMagic = Buffer.from('IHAVEOPT');
export const optionReplyMagic = Buffer.from('0003e889045565a9', 'hex');
export const requestMagic = 0x25609513;
export const simpleReplyMagic = 0x67446698;
export const structuredReplyMagic = 0x668e33ef;

export const handshakeFlag = { fixedNewstyle: 1, noZeroes: 2 } as const;

export const option = {
  exportName: 1,
  abort: 2,
  list: 3,
  startTls: 5,
  info: 6,
  go: 7,
  structuredReply: 8,
  listMetaContext: 9,
  setMetaContext: 10,
} as const;

export const optionReply = {
  ack: 1,
  server: 2,
  info: 3,
  metaContext: 4,
  unsupported: 0x80000001,
  policy: 0x80000002,
  invalid: 0x80000003,
  tlsRequired: 0x80000005,
  unknown: 0x80000006,
  shutdown: 0x80000007,
  tooBig: 0x80000009,
} as const;

/** `writeBack` is an extension of Pileus (docs/formats/nbd-write-back.md). */
export const info = { export: 0, name: 1, blockSize: 3, writeBack: 0x5001 } as const;

export const command = {
  read: 0,
  write: 1,
  disconnect: 2,
  flush: 3,
  trim: 4,
  cache: 5,
  writeZeroes: 6,
  blockStatus: 7,
} as const;

export const commandFlag = {
  fua: 1,
  noHole: 2,
  dontFragment: 4,
  requestOne: 8,
  fastZero: 16,
} as const;

/** HAS_FLAGS, FLUSH, FUA, TRIM, WRITE_ZEROES, CACHE and FAST_ZERO. */
export const transmissionFlags = 1 | 4 | 8 | 32 | 64 | 1024 | 2048;
/** HAS_FLAGS, READ_ONLY, FLUSH and CACHE. */
export const readOnlyFlags = 1 | 2 | 4 | 1024;
export const multiConnFlag = 256;
/** DF, which requires structured replies. */
export const structuredFlags = 128;

export const replyFlagDone = 1;
export const chunk = {
  none: 0,
  offsetData: 1,
  offsetHole: 2,
  blockStatus: 5,
  error: 0x8001,
} as const;

export const baseAllocation = 'base:allocation';
/** The other contexts get the following IDs, in order. */
export const baseAllocationId = 1;
export const dirtyBitmapPrefix = 'qemu:dirty-bitmap:';
export const dirtyFlag = 1;
/** HOLE and ZERO. */
export const holeStatus = 3;

export const errorNumber = {
  notPermitted: 1,
  io: 5,
  invalid: 22,
  noSpace: 28,
  overflow: 75,
  shutdown: 108,
} as const;

export const blockSizes = { min: 1, preferred: 4096, max: 32 * 1024 * 1024 } as const;
export const requestBytes = 28;
export const exportNameBytesMax = 4096;
