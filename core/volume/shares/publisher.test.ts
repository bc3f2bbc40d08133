/** The plan after a start of the service, while the storage cannot confirm one share's terms. */
import { expect, test, vi } from 'vitest';
import { Failure } from '#common';
import { followingPlan, type PlannedShare } from '#common/share-plan';
import { newVolumeTestStorage, startVolumeCloud } from '../testing/cloud.ts';

test.each([
  ['unreachable', 'no-quorum'],
  ['conflict', 'volume-not-ready'],
] as const)(
  'a share whose storage is %s opens to nobody, and stops no other',
  async (kind, code) => {
    const remains = newVolumeTestStorage();
    await using closing = new AsyncDisposableStack();
    closing.defer(() => remains.database.remove());
    let sent: readonly PlannedShare[] = [];
    const serve = async (plan: readonly PlannedShare[]) => {
      sent = plan;
      return [];
    };
    const start = () =>
      startVolumeCloud({}, 'sqlite', { remains, shares: { smbPort: 1, nfsPort: 2, serve } });
    let cloud = await start();
    closing.defer(() => cloud.close());
    const wide = ['10.0.0.0/8'];
    const create = (name: string) =>
      cloud.call('member', 'POST', '/shares', { share: { name, size: 1, networks: wide } });
    const close = (id: string) =>
      cloud.call('member', 'PUT', `/shares/${id}`, { share: { networks: [] } });
    const cut = (await create('cut')).body.share.id;
    const other = (await create('other')).body.share.id;
    // A creation sends the plan.
    await create('second');
    await cloud.close();
    const before = sent;

    const { attach } = remains.engine;
    const failing = vi.spyOn(remains.engine, 'attach').mockImplementation(async (request) => {
      if (request.volume === cut) throw new Failure(kind, code, 'The volume cannot be used');
      return await attach(request);
    });
    cloud = await start();
    expect((await close(other)).status).toBe(200);
    expect((await close(cut)).status).toBeGreaterThanOrEqual(400);
    expect((await create('third')).status).toBe(202);
    expect(followingPlan([], sent).slice(0, 2)).toMatchObject([
      { id: cut, smb: false, networks: [] },
      { id: other, smb: true, networks: [] },
    ]);
    expect(followingPlan(before, sent).slice(0, 2)).toMatchObject([
      { id: cut, smb: true, networks: wide },
      { id: other, smb: true, networks: [] },
    ]);

    failing.mockRestore();
    await create('fourth');
    expect(followingPlan([], sent)[0]).toMatchObject({ id: cut, smb: true, networks: wide });
  },
);
