import { expect, it } from 'vitest';
import { Failure, VirtualClock } from '#common';
import { nodeOf } from './arguments.ts';
import { dropNodes } from './mirror.ts';

const diskId = '5f0c8f0a-6a52-4f0e-9a37-3f4b7c1f2a11';

/** Simulates QEMU after the guest has released a device but before QEMU frees it. */
function qemuThatFreesAfter(refusals: number) {
  let nodes = [nodeOf(diskId), 'another-disk'];
  let refused = 0;
  const run = async (command: string, input: object = {}) => {
    if (command === 'query-named-block-nodes') return nodes.map((name) => ({ 'node-name': name }));
    if (command !== 'blockdev-del') return '';
    if (refused++ < refusals)
      throw new Failure('conflict', 'guest-refused', 'QEMU: Node is in use');
    nodes = nodes.filter((name) => name !== (input as { 'node-name'?: string })['node-name']);
    return {};
  };
  return { run, left: () => nodes };
}

it('deletes all block nodes of a disk, although QEMU refuses at first', async () => {
  const clock = new VirtualClock();
  const qemu = qemuThatFreesAfter(3);
  const dropped = dropNodes(qemu, diskId, clock);
  await clock.advance(1000);
  await dropped;
  expect(qemu.left()).toEqual(['another-disk']);
});

it('fails if QEMU keeps the disk, so that its NBD server is not closed', async () => {
  const clock = new VirtualClock();
  const dropped = dropNodes(qemuThatFreesAfter(Number.POSITIVE_INFINITY), diskId, clock);
  const told = expect(dropped).rejects.toMatchObject({ kind: 'busy', code: 'disk-in-use' });
  await clock.advance(60_000);
  await told;
});
