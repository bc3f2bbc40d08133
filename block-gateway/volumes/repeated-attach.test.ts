/** Attaching again changes an attachment's record, while a client may be using the attachment. */
import { expect, test, vi } from 'vitest';
import { Failure } from '#common';
import { startVolumesFixture } from '../testing/volumes-fixture.ts';

async function start(closing: AsyncDisposableStack) {
  const { volumes, close } = await startVolumesFixture();
  closing.defer(close);
  const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes: 1024 * 1024 });
  /** Runs `event` between the two checks of the volume. */
  const attachWith = (event: () => unknown) => {
    const write = volumes.attachments.attach.bind(volumes.attachments);
    vi.spyOn(volumes.attachments, 'attach').mockImplementationOnce(async (request) => {
      await event();
      return await write(request);
    });
    return volumes.attach({ volume: id, id: 'a' });
  };
  return { volumes, id, attachWith };
}

test('an attachment keeps its secret if a repeated request cannot read the volume', async () => {
  await using closing = new AsyncDisposableStack();
  const { volumes, id, attachWith } = await start(closing);
  const { exportName } = await volumes.attach({ volume: id, id: 'a' });
  const outage = new Failure('unreachable', 'no-quorum', 'No quorum');
  const fail = () => vi.spyOn(volumes.options.tables, 'get').mockRejectedValueOnce(outage);
  await expect(attachWith(fail)).rejects.toBe(outage);
  expect(await volumes.credentials(id, 'a')).toMatchObject({ exportName });
});

test('a volume that is deleted meanwhile keeps no attachment', async () => {
  await using closing = new AsyncDisposableStack();
  const { volumes, id, attachWith } = await start(closing);
  await expect(attachWith(() => volumes.delete(id))).rejects.toMatchObject({ kind: 'missing' });
  expect(await volumes.listAttachments(id)).toEqual([]);
});
