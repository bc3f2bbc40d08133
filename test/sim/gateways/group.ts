/** Two volumes that are the halves of one model, to check group snapshots and multi-attach. */

import { sectorBytes, stampsIn } from '../volumes/stamps.ts';
import type { VolumeModel } from '../volumes/volume-model.ts';
import { Client, clientSectors } from './client.ts';
import type { Cloud } from './cloud.ts';
import { nbdSockets } from './mesh.ts';

export class Group {
  readonly clients: Client[] = [];
  readonly volumes: string[] = [];
  private readonly cloud: Cloud;
  private readonly model: VolumeModel;
  private readonly hasReaders: boolean;
  private snapshots = 0;

  /** `hasReaders`: each gateway also has a client that only reads the multi-attached volume. */
  constructor(cloud: Cloud, { hasReaders }: { readonly hasReaders: boolean }) {
    this.hasReaders = hasReaders;
    this.cloud = cloud;
    this.model = cloud.newModel(2 * clientSectors);
  }

  async create(): Promise<void> {
    const { cloud, model } = this;
    const { time, random, moments } = cloud;
    const readers = new Map(this.hasReaders ? cloud.gateways.map((one) => [one.name, one]) : []);
    for (const [half, attachments] of [
      ['single'],
      ['left', 'right', ...readers.keys()],
    ].entries()) {
      const volume = await cloud.newVolume(model);
      this.volumes.push(volume);
      for (const id of attachments) {
        const request = { volume, id, multiattach: attachments.length > 1 };
        const { exportName } = await cloud.until((volumes) => volumes.attach(request));
        const at = this.clients.length;
        const answersOf = () => this.clients[at]?.answers ?? 0;
        let [gateway, answers] = [cloud.some(cloud.gateways), 0];
        const client = new Client({
          time,
          random,
          moments,
          model,
          exportName,
          first: half * clientSectors,
          timeoutMs: 8000,
          connections: id === 'right' && gateway.offersMultiConn ? 2 : 1,
          isMultiConn: gateway.offersMultiConn,
          abandonsEvery: 40,
          onlyReads: readers.has(id),
          connect: (party) => {
            // As at the shared address, "left" returns to the same gateway unless that fails.
            const isBack = id === 'left' && answersOf() > answers;
            if (!isBack) gateway = readers.get(id) ?? cloud.some(cloud.gateways);
            answers = answersOf();
            return gateway.connect(party, nbdSockets.external);
          },
          report: (violation) => cloud.report(`the client "${id}": ${violation}`),
        });
        this.clients.push(client.start());
      }
    }
  }

  async checkSnapshot(): Promise<void> {
    const { cloud } = this;
    const snapshot = `s${++this.snapshots}`;
    const wanted = new Map(this.volumes.map((volume) => [volume, snapshot]));
    const end = this.model.beginPoint();
    const made = await cloud.attempt((volumes) => volumes.snapshotTogether(wanted));
    const { content, bounds } = end();
    if (made === undefined) return;
    cloud.note(`group snapshot ${snapshot}`);
    const halves = this.volumes.map((volume, half) =>
      this.read(volume, snapshot, half * clientSectors),
    );
    const wrong = content.settle((await Promise.all(halves)).flat(), bounds);
    if (wrong !== undefined) cloud.report(`group snapshot ${snapshot}: ${wrong}`);
    for (const volume of this.volumes)
      await cloud.attempt((volumes) => volumes.deleteSnapshot(volume, snapshot));
  }

  private read(id: string, snapshot: string, first: number): Promise<(number | undefined)[]> {
    return this.cloud.until(async (volumes) => {
      const { volume, release } = await volumes.openReadOnly(id, { snapshot });
      const bytes = Buffer.alloc(clientSectors * sectorBytes);
      await volume.read(first * sectorBytes, bytes.length, bytes, 0).finally(release);
      return stampsIn(bytes, first);
    });
  }
}
