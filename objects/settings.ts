/** Settings of the object service. Users set them in the `proxy` section. */

import { declareSettings, type SettingsOf } from '#common';
import { fieldsOf, listOf } from '#common/setting-parsers';
import type { Code } from '#quorum';

export interface CodingPolicy {
  readonly name: string;
  readonly code: Code;
  /** One device may hold several fragments of a blob, and its loss loses them all. */
  readonly mayShareDevices: boolean;
}

export const parseCodingPolicies = listOf((text): CodingPolicy => {
  const form = /^([\w-]+)=([1-9]\d?)\+([1-9]\d?)(=shared)?$/;
  const [name = '', k, m, shared] = fieldsOf(text, form, 'NAME=K+M or NAME=K+M=shared');
  return { name, code: { k: Number(k), m: Number(m) }, mayShareDevices: shared !== '' };
});

function parseClassPolicy(text: string): readonly [storageClass: string, policy: string] {
  const [storageClass = '', policy = ''] = fieldsOf(text, /^([A-Z_]+)=([\w-]+)$/, 'CLASS=POLICY');
  return [storageClass, policy];
}

export const objectSettings = declareSettings({
  inlineBytesMax: {
    type: 'integer',
    default: 65_536,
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
      'Maximum blob size. Larger objects are split into several blobs, which spread over the devices.',
  },
  bodyBufferBytes: {
    type: 'integer',
    default: 262_144,
    min: 65_536,
    max: 4_194_304,
    about: 'Amount of an incoming body that is buffered before it is sent to the replicas.',
  },
  spareBodyBytes: {
    type: 'integer',
    default: 67_108_864,
    min: 0,
    max: 4_294_967_296,
    about:
      'Extra buffer memory, beyond `bodyBufferBytes`, that uploads share to send fewer and larger chunks. One project can use three quarters.',
  },
  objectBytesMax: {
    type: 'integer',
    default: 5_368_709_122,
    min: 1,
    max: 5 * 2 ** 40,
    about:
      'Maximum body size of one request. Larger objects need a multipart upload or Swift segments. S3 takes more than 5 GiB only with `s3.followsMinio`.',
  },
  compression: {
    type: 'switch',
    default: true,
    about:
      'Compress new objects above 64 KiB with Zstandard, if a sample shows that they shrink. Stored objects stay as they are.',
  },
  erasurePolicies: {
    type: 'text',
    default: '',
    parse: parseCodingPolicies,
    example: 'cold=4+2 deep=8+4',
    about:
      'Erasure-coded storage policies, each with k data and m parity fragments on separate devices: `cold=4+2 deep=8+4`. With fewer than k + m devices, new containers of the policy are rejected and existing ones store replicas, unless fragments may share devices: `cold=4+2=shared`. Metadata, and objects below k times 16 KiB, are always replicated.',
  },
  classPolicies: {
    type: 'text',
    default: '',
    parse: listOf(parseClassPolicy),
    example: 'GLACIER_IR=cold',
    about:
      "Storage policy per S3 storage class: `GLACIER_IR=cold`. A policy that is not in `erasurePolicies` is replicated. Other classes use the bucket's policy. A lifecycle transition rewrites the object under the policy of its new class.",
  },
  partBytesMin: {
    type: 'integer',
    default: 5_242_880,
    min: 1,
    max: 5_368_709_120,
    about: 'Minimum size of every part of a multipart upload except the last.',
  },
  containerCacheMs: {
    type: 'integer',
    default: 2_000,
    min: 0,
    max: 60_000,
    about: 'How long an API node caches the settings of a bucket or container.',
  },
  shardRowsMax: {
    type: 'integer',
    default: 1_000_000,
    min: 0,
    max: 1_000_000_000,
    about:
      'Number of objects per shard above which a container is resharded automatically. Shards are merged when it shrinks. 0 disables automatic resharding.',
  },
  shardRequestsPerSecondMax: {
    type: 'integer',
    default: 50,
    min: 0,
    max: 1_000_000,
    about:
      'Requests a second in one worker above which a container is resharded over a quarter of the workers, and at least two. It keeps those shards after the load. Applies only with several workers. 0 disables it.',
  },
  containerCacheMax: {
    type: 'integer',
    default: 10_000,
    min: 1,
    max: 1_000_000,
    about: 'Maximum number of cached containers.',
  },
  usageInFlightMax: {
    type: 'integer',
    default: 32,
    min: 1,
    max: 1_000,
    about: 'Maximum number of containers counted concurrently for an account listing.',
  },
  bodyDurationMsMax: {
    type: 'integer',
    default: 43_200_000,
    min: 1000,
    max: 2_592_000_000,
    about:
      'Maximum duration of one upload request. It must not exceed half of `replicator.orphanGraceMs`.',
  },
  blobDeleteDelayMs: {
    type: 'integer',
    default: 60_000,
    min: 0,
    max: 86_400_000,
    about:
      'Delay before the data of a replaced or deleted object is removed. A download at another member has this long to take a lease on it. With several API nodes, data of multipart uploads is kept for a second delay of at least 30 s.',
  },
  blobDeletesMax: {
    type: 'integer',
    default: 100_000,
    min: 1,
    max: 10_000_000,
    about:
      'Maximum number of deleted and replaced objects that each worker queues in memory. Any excess waits on disk.',
  },
});

export type ObjectSettings = SettingsOf<typeof objectSettings>;
