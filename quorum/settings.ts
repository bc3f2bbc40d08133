/** Settings of the cluster client. */
import { declareSettings, type SettingsOf } from '#common';

export const clusterSettings = declareSettings({
  rowTimeoutMs: {
    type: 'integer',
    default: 5000,
    min: 10,
    max: 120_000,
    about:
      'Timeout per replica for a row request, a listing page or a count. A hard disk gets 13 seconds more, to spin up.',
  },
  blobTimeoutMs: {
    type: 'integer',
    default: 15_000,
    min: 10,
    max: 300_000,
    about:
      'Timeout per replica for one blob request: a chunk, a commit or a read. A request gets up to four times as long while the device works through a long queue.',
  },
  hedgeFloorMs: {
    type: 'integer',
    default: 20,
    min: 1,
    max: 10_000,
    about: 'Minimum delay before a hedged read is sent to another replica.',
  },
  hedgeCeilingMs: {
    type: 'integer',
    default: 500,
    min: 1,
    max: 60_000,
    about:
      'Maximum delay before a hedged read is sent to another replica. Listings use half of `rowTimeoutMs`.',
  },
  failuresMax: {
    type: 'integer',
    default: 3,
    min: 1,
    max: 1000,
    about: 'Number of consecutive failures after which requests to a device are suspended.',
  },
  suspendMs: {
    type: 'integer',
    default: 1000,
    min: 10,
    max: 600_000,
    about: 'Initial suspension of a failing device. It doubles while the device keeps failing.',
  },
  suspendMsMax: {
    type: 'integer',
    default: 15_000,
    min: 10,
    max: 600_000,
    about: 'Maximum suspension of a failing device.',
  },
  probesMax: {
    type: 'integer',
    default: 8,
    min: 1,
    max: 1024,
    about:
      'Maximum number of concurrent requests to a suspended device that is needed for a quorum.',
  },
  inFlightMax: {
    type: 'integer',
    default: 1024,
    min: 1,
    max: 100_000,
    about: 'Maximum number of requests in flight per device. Further requests fail as `busy`.',
  },
  inFlightBytesMax: {
    type: 'integer',
    default: 67_108_864,
    min: 1_048_576,
    max: 4_294_967_296,
    about: 'Maximum bytes of writes in flight per device. One write is always admitted.',
  },
  blobLagBytesMax: {
    type: 'integer',
    default: 8_388_608,
    min: 65_536,
    max: 67_108_864,
    about: 'How far the slowest replica may lag behind a streamed blob before the writer waits.',
  },
  blobLagTotalBytesMax: {
    type: 'integer',
    default: 67_108_864,
    min: 65_536,
    max: 4_294_967_296,
    about:
      'Memory that all streamed blobs together may hold for their slowest replicas. Above it, writers wait for every replica, up to `stragglerWaitMs`.',
  },
  stragglerWaitMs: {
    type: 'integer',
    default: 1000,
    min: 10,
    max: 300_000,
    about:
      'How long a slow replica may hold up a request that a quorum has answered. The request then continues without it, and the replica is repaired later.',
  },
  writeAttemptsMax: {
    type: 'integer',
    default: 16,
    min: 1,
    max: 100,
    about: 'Maximum attempts of an unconditional write that conflicts with newer versions.',
  },
  updateAttemptsMax: {
    type: 'integer',
    default: 16,
    min: 1,
    max: 1000,
    about: 'Maximum attempts of a compare-and-set before it fails as contended.',
  },
  readAttemptsMax: {
    type: 'integer',
    default: 4,
    min: 1,
    max: 100,
    about:
      'Maximum attempts of a read whose row keeps changing, before it falls back to a consensus round.',
  },
  updatesWaitingMax: {
    type: 'integer',
    default: 10_000,
    min: 1,
    max: 1_000_000,
    about:
      'Maximum number of compare-and-set operations running or queued in this process. Further ones fail as `busy`.',
  },
  repairsWaitingMax: {
    type: 'integer',
    default: 1024,
    min: 1,
    max: 1_000_000,
    about: 'Maximum number of queued read repairs. Further repairs are left to the replicator.',
  },
  repairsInFlightMax: {
    type: 'integer',
    default: 4,
    min: 1,
    max: 100,
    about: 'Maximum number of concurrent read repairs.',
  },
  totalsScanRowsMax: {
    type: 'integer',
    default: 2_000,
    min: 1,
    max: 100_000_000,
    about:
      'Maximum number of rows that are scanned for an exact count while a container is being written to. Larger counts may be off by the writes in flight.',
  },
});

export type ClusterSettings = SettingsOf<typeof clusterSettings>;
