/** Settings of the object service; they stand among those of `proxy`, as users know them. */
import { declareSettings, type SettingsOf } from '#common';

export const objectSettings = declareSettings({
  inlineBytesMax: {
    type: 'integer',
    default: 16_384,
    min: 0,
    max: 65_536,
    about: 'Bodies up to this size are stored inside the object row, in one quorum write.',
  },
  blobBytesMax: {
    type: 'integer',
    default: 67_108_864,
    min: 65_536,
    max: 67_108_864,
    about:
      'Larger bodies are cut into blobs of at most this size, so that they spread over devices.',
  },
  bodyBufferBytes: {
    type: 'integer',
    default: 262_144,
    min: 65_536,
    max: 4_194_304,
    about: 'How much of an arriving body is gathered before it is sent on to the replicas.',
  },
  spareBodyBytes: {
    type: 'integer',
    default: 67_108_864,
    min: 0,
    max: 4_294_967_296,
    about:
      'Memory that all arriving bodies may take together beyond `bodyBufferBytes` each, to be sent on in fewer and larger pieces. One project can use three quarters.',
  },
  objectBytesMax: {
    type: 'integer',
    default: 5_368_709_122,
    min: 1,
    max: 5_368_709_122,
    about:
      'The largest body of one request; larger objects are put together from segments or parts.',
  },
  erasurePolicies: {
    type: 'text',
    default: '',
    pattern: /^\s*(?:[A-Za-z0-9_-]+=[1-9]\d?\+[1-9]\d?(?:=shared)?(?:[\s,]+|$))*$/,
    example: 'cold=4+2 deep=8+4',
    about:
      'Storage policies whose bodies are kept in k data and m parity fragments instead of copies, each on a device of its own: `cold=4+2 deep=8+4`. With fewer than k + m devices new containers of such a policy are refused and existing ones store replicas, unless it says that fragments may share devices: `cold=4+2=shared`. Bodies below k times 16 KiB, and rows, are kept in copies.',
  },
  classPolicies: {
    type: 'text',
    default: '',
    pattern: /^\s*(?:[A-Z_]+=[A-Za-z0-9_-]+(?:[\s,]+|$))*$/,
    example: 'GLACIER_IR=cold',
    about:
      'Storage policy for the objects of an S3 storage class: `GLACIER_IR=cold`. A policy that is not in `erasurePolicies` means copies. Objects of other classes have the policy of their container. A lifecycle transition writes the bytes anew under the policy of the new class.',
  },
  partBytesMin: {
    type: 'integer',
    default: 5_242_880,
    min: 1,
    max: 5_368_709_120,
    about: 'The smallest part of an upload, the last one excepted.',
  },
  containerCacheMs: {
    type: 'integer',
    default: 2_000,
    min: 0,
    max: 60_000,
    about: 'For how long a container found is believed without asking again.',
  },
  shardRowsMax: {
    type: 'integer',
    default: 1_000_000,
    min: 0,
    max: 1_000_000_000,
    about:
      'A container with more objects than this per shard is spread over more shards by itself, and over fewer when it shrinks; 0: only by hand.',
  },
  containerCacheMax: {
    type: 'integer',
    default: 10_000,
    min: 1,
    max: 1_000_000,
    about: 'How many containers are remembered.',
  },
  usageInFlightMax: {
    type: 'integer',
    default: 32,
    min: 1,
    max: 1_000,
    about: 'How many containers are counted at once for an account listing.',
  },
  bodyDurationMsMax: {
    type: 'integer',
    default: 43_200_000,
    min: 1000,
    max: 2_592_000_000,
    about:
      'A body that takes longer than this to arrive is refused; far below `replicator.orphanGraceMs`, after which its bytes would pass for garbage.',
  },
  blobDeleteDelayMs: {
    type: 'integer',
    default: 60_000,
    min: 0,
    max: 86_400_000,
    about:
      'How long the bytes of a replaced or deleted object stay, for readers that are still at it. With several fronts the bytes of uploads stay as long again, and at least 30 s more, for a front that is still completing them.',
  },
  blobDeletesMax: {
    type: 'integer',
    default: 100_000,
    min: 1,
    max: 10_000_000,
    about: 'Replaced objects whose bytes wait for deletion; what does not fit is left to reclaim.',
  },
});

export type ObjectSettings = SettingsOf<typeof objectSettings>;
