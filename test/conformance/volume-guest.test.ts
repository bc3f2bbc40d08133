/**
 * A QEMU guest (`tools/guest-image`) boots from a clone over NBD, gets a second volume and a larger
 * root, and is snapshotted under load. A clone of the snapshot has all synced data.
 */
// @needs root guest

import { type ChildProcess, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ensureGuestImage } from '#cloud/image/guest-image';
import { systemClock } from '#common';
import { until } from '#common/testing/until';
import { fileContent, ScratchSpace, withRawDisk } from '#core/disk-files';
import {
  startVolumesFixture,
  type VolumesFixture,
} from '../../block-gateway/testing/volumes-fixture.ts';

const mib = 1024 * 1024;

/** A guest with its serial console and its monitor. */
class Guest {
  private readonly child: ChildProcess;
  private readonly monitorPath: string;
  private monitor: Socket | undefined;
  private answers = '';
  printed = '';

  constructor(world: VolumesFixture, volume: string, name: string) {
    this.monitorPath = join(world.folder, `${name}.qmp`);
    const disk = {
      driver: 'nbd',
      'node-name': 'disk0',
      server: { type: 'unix', path: world.socketPath },
      export: volume,
      'reconnect-delay': 30,
    };
    this.child = spawn('qemu-system-x86_64', [
      ...['-nodefaults', '-display', 'none', '-m', '256', '-machine', 'q35,accel=tcg'],
      ...['-serial', 'stdio', '-qmp', `unix:${this.monitorPath},server=on,wait=off`],
      ...['-device', 'pcie-root-port,id=port0'],
      ...['-blockdev', JSON.stringify(disk), '-device', 'virtio-blk-pci,drive=disk0'],
    ]);
    this.child.stdout?.on('data', (text: Buffer) => {
      this.printed += text.toString('latin1');
    });
    this.child.stderr?.on('data', (text: Buffer) => {
      this.printed += text.toString('latin1');
    });
  }

  async hear(words: string | RegExp): Promise<void> {
    await until(() => expect(this.printed).toMatch(words));
  }

  async login(): Promise<void> {
    await this.hear('login:');
    this.child.stdin?.write('root\n');
    await this.hear(/:~# /);
  }

  /** Returns the command's output. */
  async run(command: string): Promise<string> {
    this.printed = '';
    this.child.stdin?.write(`${command}; echo en""d-$?\n`);
    await this.hear(/end-\d+/);
    expect(this.printed).toContain('end-0');
    return this.printed;
  }

  async ask(execute: string, args: object = {}): Promise<void> {
    if (this.monitor === undefined) {
      this.monitor = connect({ path: this.monitorPath });
      this.monitor.on('data', (text: Buffer) => {
        this.answers += text.toString();
      });
      this.monitor.write('{"execute":"qmp_capabilities"}\n');
      await until(() => this.answers.includes('"return"'));
    }
    this.answers = '';
    this.monitor.write(`${JSON.stringify({ execute, arguments: args })}\n`);
    await until(() => /"(return|error)"/.test(this.answers));
    expect(this.answers).toContain('"return"');
  }

  async kill(): Promise<void> {
    this.monitor?.destroy();
    if (this.child.exitCode !== null || this.child.signalCode !== null) return;
    this.child.kill('SIGKILL');
    await new Promise((resolve) => this.child.once('close', resolve));
  }
}

describe('a guest on volumes', () => {
  let world: VolumesFixture;
  const guests: Guest[] = [];
  const boot = (volume: string, name: string) => {
    const guest = new Guest(world, volume, name);
    guests.push(guest);
    return guest;
  };
  beforeAll(async () => {
    world = await startVolumesFixture();
  });
  afterAll(async () => {
    for (const guest of guests) await guest.kill();
    await world.close();
  });

  it('boots from a clone, gets a second volume, grows, and boots again from a snapshot', async ({
    signal,
  }) => {
    const { volumes } = world;
    const project = 'p';
    const file = await ensureGuestImage(signal);
    const scratch = new ScratchSpace(world.folder, systemClock);
    const settings = {
      convertBytesMax: 2 ** 36,
      convertTimeoutMs: 6e5,
      convertMemoryBytesMax: 2 ** 31,
    };
    const base = await withRawDisk(
      fileContent(file, statSync(file).size),
      { id: 'guest', scratch, settings },
      ({ sizeBytes, bytes: stream }) =>
        volumes.create({ name: 'image', project, sizeBytes, from: { stream }, sealed: true }),
    );
    const disk = await volumes.create({ name: 'disk', project, from: { volume: base.id } });
    const guest = boot(disk.id, 'first');
    await guest.login();

    const data = await volumes.create({ name: 'data', project, sizeBytes: 32 * mib });
    await guest.ask('blockdev-add', {
      driver: 'nbd',
      'node-name': 'data0',
      server: { type: 'unix', path: world.socketPath },
      export: data.id,
    });
    await guest.ask('device_add', {
      driver: 'virtio-blk-pci',
      drive: 'data0',
      bus: 'port0',
      id: 'd0',
    });
    await guest.run('while [ ! -e /sys/block/vdb ]; do sleep 1; done');
    expect(await guest.run('cat /sys/block/vdb/size')).toContain('65536');
    // The guest does not format or mount attached disks by itself.
    await guest.run('while [ ! -e /dev/vdb ]; do sleep 1; done');
    expect(await guest.run('mkfs.ext4 -q /dev/vdb && mount /dev/vdb /mnt && df /mnt')).toContain(
      '/mnt',
    );
    await guest.run('umount /mnt');
    await guest.run('dd if=/dev/urandom of=/dev/vdb bs=1M count=8 && sync');
    const sum = /([0-9a-f]{32})/.exec(
      await guest.run('dd if=/dev/vdb bs=1M count=8 2>/dev/null | md5sum'),
    );

    const larger = disk.sizeBytes + 64 * mib;
    await volumes.extend(disk.id, larger);
    // NBD cannot announce a new size, so QEMU sees it when it reconnects.
    await volumes.reconnect(disk.id);
    await guest.run('echo 3 > /proc/sys/vm/drop_caches; ls -lR /etc > /dev/null');
    await guest.ask('block_resize', { 'node-name': 'disk0', size: larger });
    await guest.run(`while [ $(cat /sys/block/vda/size) != ${larger / 512} ]; do sleep 1; done`);

    const writing = guest.run('dd if=/dev/zero of=/dev/vdb bs=64k seek=256 count=200 conv=fsync');
    const snapshot = await volumes.snapshot(data.id, { name: 'while writing' });
    const system = await volumes.snapshot(disk.id, { name: 'running' });
    await writing;
    await guest.kill();

    const again = await volumes.create({
      name: 'again',
      project,
      from: { volume: disk.id, snapshot: system.id },
    });
    const second = boot(again.id, 'second');
    await second.login();
    expect(await second.run('cat /sys/block/vda/size')).toContain(String(larger / 512));
    const { volume, release } = await volumes.openReadOnly(data.id, { snapshot: snapshot.id });
    const content = Buffer.alloc(8 * mib);
    for (let at = 0; at < content.length; at += mib) await volume.read(at, mib, content, at);
    await release();
    expect(createHash('md5').update(content).digest('hex')).toBe(sum?.[1]);
  });
});
