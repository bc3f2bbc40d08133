/** The settings of the block gateway. */

import { declareSettings, Failure, type SettingsOf } from '#common';
import { sectorBytes } from './engine/units.ts';

const kib = 1024;
const mib = 1024 * kib;

export const blockGatewaySettings = declareSettings({
  segmentBytes: {
    type: 'integer',
    default: 8 * mib,
    min: 16 * kib,
    max: 32 * mib,
    about: 'Size of a volume segment, the unit that is uploaded to the cluster as one blob.',
  },
  segmentBuffersMax: {
    type: 'integer',
    default: 320,
    min: 2,
    max: 4096,
    about:
      "Maximum number of segment buffers for all volumes. They never use more than an eighth of the host's memory.",
  },
  segmentBuffersKept: {
    type: 'integer',
    default: 24,
    min: 0,
    max: 4096,
    about: 'Number of segment buffers retained after upload, for reads and for reuse.',
  },
  segmentBuffersIdleMs: {
    type: 'integer',
    default: 10_000,
    min: 1,
    max: 3_600_000,
    about: 'Idle time after which segment buffers beyond `segmentBuffersKept` are freed.',
  },
  volumeSegmentsMax: {
    type: 'integer',
    default: 300,
    min: 2,
    max: 4096,
    about: 'Maximum number of segments per volume that await upload. Further writes wait.',
  },
  uploadRestRatio: {
    type: 'number',
    default: 1,
    min: 0,
    max: 100,
    about:
      'Pause after a segment upload, as a multiple of its duration. Applies only while memory is plentiful and no request is waiting, and not to sequential writes.',
  },
  writeBackMs: {
    type: 'integer',
    default: 30_000,
    min: 1,
    max: 3_600_000,
    about: 'Maximum age of written data before its segment is sealed and uploaded.',
  },
  writeThrough: {
    type: 'choice',
    choices: ['auto', 'always', 'never'],
    default: 'auto',
    about:
      'Which NBD clients get a write acknowledged only when it is durable. `auto` means those that can outlive the gateway and do not resend their unflushed writes. With `never`, such a client can lose unflushed writes without an error.',
  },
  cacheBytes: {
    type: 'integer',
    default: 256 * mib,
    min: 64 * kib,
    max: 2 ** 40,
    about: 'Read cache shared by all volumes, in blocks of 64 KiB; memory is taken as it fills.',
  },
  bootSetBytes: {
    type: 'integer',
    default: 32 * mib,
    min: 0,
    max: 2 ** 30,
    about:
      "Amount of a volume's first reads that is recorded, and prefetched when it or a clone of the same source is next opened. 0 disables this.",
  },
  bootLearnMs: {
    type: 'integer',
    default: 60_000,
    min: 0,
    max: 3_600_000,
    about: 'Time after a volume is opened during which reads are recorded for boot prefetch.',
  },
  readAheadBytes: {
    type: 'integer',
    default: 48 * mib,
    min: 0,
    max: 64 * mib,
    about:
      'Read-ahead distance for the fastest sequential reads. Each worker holds at most 128 MiB of long reads.',
  },
  storeReadsMax: {
    type: 'integer',
    default: 32,
    min: 1,
    max: 1024,
    about: 'Maximum number of concurrent cluster reads for all volumes.',
  },
  checkpointSegments: {
    type: 'integer',
    default: 64,
    min: 1,
    max: 4096,
    about:
      'Number of segments between checkpoints of the extent map. Large maps are checkpointed less often, and a checkpoint that frees much space comes sooner.',
  },
  idleSealMs: {
    type: 'integer',
    default: 2000,
    min: 1,
    max: 3_600_000,
    about:
      'Idle time after which a partly filled segment is sealed and uploaded. A trickle of small flushed writes waits for `writeBackMs` instead.',
  },
  instantMs: {
    type: 'integer',
    default: 1,
    min: 1,
    max: 3_600_000,
    about:
      'Time resolution of point-in-time recovery for volumes. A requested time is rounded towards the past.',
  },
  snapshotsMax: {
    type: 'integer',
    default: 4096,
    min: 1,
    max: 100_000,
    about: 'Maximum number of snapshots and other pins per volume.',
  },
  leaseMs: {
    type: 'integer',
    default: 5000,
    min: 10,
    max: 600_000,
    about: "Length of a gateway's lease on a volume. A forced detach waits this long.",
  },
  takeoverMs: {
    type: 'integer',
    default: 1000,
    min: 0,
    max: 600_000,
    about:
      "How long a request waits for an unreachable member before this gateway takes over that member's replicated volume.",
  },
  retryMsMax: {
    type: 'integer',
    default: 5000,
    min: 1,
    max: 600_000,
    about: 'Maximum delay between retries of a failed write to the cluster.',
  },
  reclaimLiveShare: {
    type: 'number',
    default: 0.8,
    min: 0,
    max: 0.95,
    about:
      'The cleaner empties only segments whose fraction of live data is below this value. The longer snapshots hold a segment, the lower its limit.',
  },
  reclaimDeadShare: {
    type: 'number',
    default: 0.18,
    min: 0,
    max: 0.95,
    about:
      'Fraction of dead data that the cleaner leaves in a quiet volume, as far as its budget allows. A busy one may have half its live data more. A higher value saves writes, and leaves volumes more fragmented.',
  },
  reclaimRestRatio: {
    type: 'number',
    default: 3,
    min: 0,
    max: 1000,
    about:
      'Pause of the volume cleaner, as a multiple of its working time. It shrinks to 0 when the cleaner falls behind.',
  },
  compressReclaimed: {
    type: 'switch',
    default: true,
    about:
      'Whether the cleaner compresses the cold data of the segments that it empties, if that saves at least an eighth.',
  },
  openVolumesMax: {
    type: 'integer',
    default: 1024,
    min: 1,
    max: 65_536,
    about: 'Maximum number of open volumes.',
  },
  idleCloseMs: {
    type: 'integer',
    default: 10_000,
    min: 1,
    max: 86_400_000,
    about: 'Idle time after which a volume is closed, unless it is still being cleaned.',
  },
  closeTimeoutMs: {
    type: 'integer',
    default: 30_000,
    min: 1,
    max: 3_600_000,
    about:
      'How long closing a volume waits for uploads. Data that is not uploaded by then stays in the journal.',
  },
  importBytesMax: {
    type: 'integer',
    default: 2 ** 44,
    min: 512,
    max: 2 ** 50,
    about:
      'Maximum size of a file that `pileus volume create --from` unpacks or converts, and of its disk.',
  },
  convertTimeoutMs: {
    type: 'integer',
    default: 3_600_000,
    min: 1000,
    max: 86_400_000,
    about: 'Timeout for converting an image file with qemu-img.',
  },
  convertMemoryBytesMax: {
    type: 'integer',
    default: 2 ** 31,
    min: 2 ** 28,
    max: 2 ** 36,
    about: 'Address space limit of qemu-img while it converts an image.',
  },
  connectionsMax: {
    type: 'integer',
    default: 1024,
    min: 1,
    max: 65_536,
    about: 'Maximum number of NBD connections, including those in the handshake.',
  },
  handshakesMax: {
    type: 'integer',
    default: 128,
    min: 1,
    max: 65_536,
    about: 'Maximum number of NBD connections in the handshake.',
  },
  handshakeTimeoutMs: {
    type: 'integer',
    default: 10_000,
    min: 10,
    max: 600_000,
    about: 'Timeout of the NBD handshake.',
  },
  requestsInFlightMax: {
    type: 'integer',
    default: 256,
    min: 1,
    max: 65_536,
    about:
      'Maximum number of requests in flight per NBD connection. At the limit the gateway stops reading from it.',
  },
  requestBytesInFlightMax: {
    type: 'integer',
    default: 64 * mib,
    min: 2 * mib,
    max: 2 ** 32,
    about:
      'Maximum payload and reply bytes in flight per NBD connection. At the limit the gateway stops reading from it.',
  },
  nbdTls: {
    type: 'choice',
    choices: ['offered', 'required', 'mutual'],
    default: 'offered',
    about:
      'TLS for NBD over TCP: optional, required, or required with a client certificate or pre-shared key. With `api.tls`, new exports use TLS in any case.',
  },
  nbdMultiConn: {
    type: 'switch',
    default: false,
    about:
      'Offers NBD multi-conn for writable exports, as `nbd-client -C` and fio with several jobs need. A write that such a client resends after a timeout can then overwrite newer data.',
  },
  iscsiPort: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 65_535,
    about: 'Port of the iSCSI portal, whose standard is 3260. 0 means the port base plus 17.',
  },
  openExports: {
    type: 'switch',
    default: false,
    about:
      'Whether NBD clients over TCP may open any volume by its id, without the credentials of an attachment.',
  },
  listExports: {
    type: 'switch',
    default: false,
    about: 'Whether NBD clients may list the volumes.',
  },
});

export type BlockGatewaySettings = SettingsOf<typeof blockGatewaySettings>;

/** Checks the constraints that a single setting's range cannot express. */
export function checkGatewaySettings(settings: BlockGatewaySettings): void {
  const { segmentBytes } = settings;
  if (segmentBytes % sectorBytes === 0) return;
  const message = 'gateway.segmentBytes must be a multiple of 512';
  throw new Failure('invalid', 'bad-settings', message, { facts: { segmentBytes } });
}
