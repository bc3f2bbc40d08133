/** Lists and releases the writers of a volume, from any gateway. */
import type { Attachments } from '../attachments.ts';
import type { VolumeWriter } from '../service.ts';
import type { Router } from './router.ts';
import type { WriterRecords } from './writer-records.ts';
import { isSameOrigin, type Origin } from './writer-rows.ts';

interface Parts {
  readonly router: Router;
  readonly attachments: Attachments;
  readonly writerRecords: WriterRecords;
}

const gatewayLimitMs = 3_000;

export async function listWriters(parts: Parts, volume: string): Promise<VolumeWriter[]> {
  // A holder of release 0.6 stores no writers.
  const connected = await connectedWriters(parts, volume);
  const silent = (await parts.writerRecords.list(volume)).filter(
    (one) => !one.isFenced && !connected.some((other) => isSameOrigin(one, other)),
  );
  return [...connected, ...silent.map(unconnected)];
}

export async function releaseWriters(parts: Parts, volume: string): Promise<VolumeWriter[]> {
  const connected = await connectedWriters(parts, volume);
  const isSilent = (one: Origin) => !connected.some((other) => isSameOrigin(one, other));
  await parts.attachments.liftFences(volume, (attachment, address) =>
    isSilent({ attachment, address }),
  );
  return (await parts.writerRecords.forget(volume, isSilent)).map(unconnected);
}

/** Each gateway first stores what it knows about the volume's writers. */
async function connectedWriters({ router }: Parts, volume: string): Promise<VolumeWriter[]> {
  const answers = await router.atEveryGateway(
    (gateway) => gateway.activity([volume], undefined),
    gatewayLimitMs,
  );
  return answers
    .flatMap((answer) => answer?.traffic ?? [])
    .flatMap(({ connections }) => connections)
    .filter(({ readOnly, isGuest }) => !readOnly && !isGuest)
    .map(({ attachment = '', address = '' }) => ({ attachment, address, isConnected: true }));
}

function unconnected({ attachment, address }: Origin): VolumeWriter {
  return { attachment, address, isConnected: false };
}
