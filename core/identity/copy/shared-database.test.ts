/** The copies of identity of API nodes that share a PostgreSQL database. */
// @needs postgresql
import { describe, expect, it, onTestFinished } from 'vitest';
import { TestDatabase } from '../../state/testing/engines.ts';
import { adminToken, call, textAt } from '../testing/client.ts';
import { accepts, userIn } from '../testing/copy-users.ts';
import { Planes } from '../testing/planes.ts';

async function start(database: TestDatabase): Promise<Planes> {
  const planes = await Planes.start(database);
  onTestFinished(() => planes.close());
  return planes;
}

describe('two API nodes on one database', () => {
  it("accept each other's new credentials at once, and wait only once for a frozen control plane", async () => {
    const database = new TestDatabase('postgres');
    const [one, two] = [await start(database), await start(database)];
    const ann = await userIn(one, 'ann');
    expect(await accepts(two, ann)).toEqual([true, true]);
    await one.cloud.identity.rotateTokenKey();
    const token = await adminToken(one.cloud);
    expect(await two.follower.validateToken(token)).toBeDefined();
    const body = { project: { name: 'new' } };
    const made = await call(one.cloud, 'POST', '/v3/projects', { token, body });
    expect(await two.follower.isProjectOpen(textAt(made, 'project.id'))).toBe(true);
    two.link = 'frozen';
    two.asked.length = 0;
    expect(await accepts(two, { accessKey: 'none', token: 'none' })).toEqual([false, false]);
    expect(await accepts(two, ann)).toEqual([true, true]);
    expect(two.asked).toEqual(['update']);
  });
});
