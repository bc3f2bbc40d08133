/** A test fixture: a volume with a backup and newer data, and an image. */
import { expect } from 'vitest';
import { Failure, randomUuid, systemRandom } from '#common';
import type { VolumeEngine } from '#core/volume';
import { MemoryStore } from '../../block-gateway/testing/memory-store.ts';
import type { VolumesOfGateway } from '../../block-gateway/volumes/volumes.ts';
import {
  newVolumeTestStorage,
  projects,
  startVolumeCloud,
  type VolumeCloud,
} from '../../core/volume/testing/cloud.ts';
import { gatewayOver } from './gateway-cloud.ts';

/** The byte that each content is filled with. */
export const bytes = { backup: 1, present: 2, image: 3, later: 4 } as const;
const blockBytes = 4096;

export class VolumeFixture {
  readonly store = new MemoryStore();
  readonly remains = newVolumeTestStorage();
  readonly imageId = randomUuid(systemRandom);
  imageBlobs: ReadonlySet<string> = new Set();
  volumeId = '';
  backupId = '';
  volumes!: VolumesOfGateway;
  gateway!: VolumeEngine;
  cloud!: VolumeCloud;

  static async start(type = '__DEFAULT__'): Promise<VolumeFixture> {
    const scene = new VolumeFixture();
    await scene.prepare(type);
    return scene;
  }

  private async prepare(type: string): Promise<void> {
    const known = (keyId: string) => {
      if (!this.remains.keys.has(keyId))
        throw new Failure('missing', 'key-missing', 'The key store has no such key');
    };
    Object.assign(
      this,
      await gatewayOver(this.store, {
        wrap: async (keyId, key) => {
          known(keyId);
          return key.toString('hex');
        },
        unwrap: async (keyId, wrapped) => {
          known(keyId);
          return Buffer.from(wrapped, 'hex');
        },
      }),
    );
    await this.addImage();
    await this.open();
    const admin = async (path: string, body: object) =>
      (await this.cloud.call('admin', 'POST', path, body)).body;
    const { volume_type: safe } = await admin('/types', { volume_type: { name: 'safe' } });
    await admin(`/types/${safe.id}/encryption`, { encryption: { provider: 'luks' } });
    const wanted = { size: 1, volume_type: type };
    this.volumeId = (await this.ask('POST', '/volumes', { volume: wanted })).volume.id;
    await this.write(bytes.backup);
    this.backupId = (await this.backUp()).id;
    await this.write(bytes.present);
  }

  private async addImage(): Promise<void> {
    const { imageId: id } = this;
    const stream = (async function* () {
      yield Buffer.alloc(blockBytes, bytes.image);
    })();
    const disk = { name: 'disk', project: 'images', sizeBytes: blockBytes, sealed: true };
    await this.volumes.create({ ...disk, id, from: { stream } });
    this.imageBlobs = new Set(this.store.contents.keys());
    this.remains.imageVolumes.set(id, id);
    this.remains.images.set(id, {
      id,
      name: 'image',
      virtualBytes: blockBytes,
      sizeBytes: blockBytes,
      checksum: null,
      minDiskGib: 0,
      minRamMib: 0,
      containerFormat: 'bare',
      diskFormat: 'raw',
      properties: {},
    });
  }

  /** Starts the volume service, or restarts it after `cloud.close()`. */
  async open(reached: (point: string) => void = () => {}): Promise<VolumeCloud> {
    const { remains, gateway } = this;
    this.cloud = await startVolumeCloud({}, 'sqlite', { remains, gateway, reached });
    return this.cloud;
  }

  /** Returns when the request is accepted. */
  async begin(method: string, path: string, body?: object) {
    const answer = await this.cloud.call('member', method, path, body, '3.70');
    expect(answer.status, JSON.stringify(answer.body)).toBeLessThan(300);
    return answer.body;
  }

  /** Returns when its operation has ended. */
  async ask(method: string, path: string, body?: object) {
    const answer = await this.begin(method, path, body);
    await this.cloud.settled();
    return answer;
  }

  async backUp(more: object = {}) {
    const wanted = { volume_id: this.volumeId, ...more };
    const { backup } = await this.ask('POST', '/backups', { backup: wanted });
    return (await this.ask('GET', `/backups/${backup.id}`)).backup;
  }

  async show(id = this.volumeId) {
    return (await this.begin('GET', `/volumes/${id}`)).volume;
  }

  async messages(): Promise<string[]> {
    const { messages } = await this.ask('GET', '/messages');
    return messages.map(({ user_message }: { user_message: string }) => user_message);
  }

  async write(byte: number, offset = 0): Promise<void> {
    const { volume, release } = await this.volumes.open(this.volumeId);
    await volume.write(offset, Buffer.alloc(blockBytes, byte), 0, blockBytes);
    await volume.settle();
    release();
  }

  async read(id = this.volumeId, offset = 0): Promise<number> {
    const { volume, release } = await this.volumes.open(id);
    const block = Buffer.alloc(blockBytes);
    await volume.read(offset, blockBytes, block, 0);
    release();
    return block.readUInt8(0);
  }

  /** The IDs of all stored heads except the image's. */
  contents(): string[] {
    return [...this.store.rows.values()]
      .filter(({ ref }) => ref.table === 'volume' && ref.partition !== this.imageId)
      .map(({ ref }) => ref.partition);
  }

  async listed(): Promise<string[]> {
    return (await this.volumes.list(projects.one)).entries.map(({ id }) => id);
  }

  /** Deletes every volume, and checks that no row or blob remains. */
  async end(): Promise<void> {
    for (const { id } of (await this.ask('GET', '/volumes')).volumes)
      await this.ask('DELETE', `/volumes/${id}?cascade=true`);
    expect((await this.ask('GET', '/volumes')).volumes).toEqual([]);
    await this.volumes.delete(this.imageId);
    await this.cloud.close();
    await this.volumes.close();
    await this.remains.database.remove();
    expect([...this.store.rows.keys(), ...this.store.contents.keys()]).toEqual([]);
  }
}
