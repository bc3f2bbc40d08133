/** The controller lease in an external PostgreSQL. */
// @needs postgresql
import { expect, onTestFinished, test } from 'vitest';
import { postgresServer } from '../../core/state/testing/engines.ts';
import { SqlSession } from '../database/sql-session.ts';
import { ControllerLease } from './controller-lease.ts';

test('one member holds the lease until it expires or is transferred, and only the holder can start a term', async () => {
  const url = postgresServer().database();
  const connect = () => {
    const session = new SqlSession(url, 60_000);
    onTestFinished(() => session.close());
    return session;
  };
  const [a, b] = [new ControllerLease(connect(), 'a'), new ControllerLease(connect(), 'b')];
  expect((await Promise.all([a.acquire(), b.acquire()])).sort()).toEqual([false, true]);
  await b.pass('a');
  expect([await b.acquire(), await a.acquire(), await a.takeTerm(6)]).toEqual([false, true, 7]);
  await connect().query('update controller_lease set expires_at = now()');
  expect([await b.acquire(), await a.acquire(), await b.takeTerm(0)]).toEqual([true, false, 8]);
  await a.pass('a');
  await expect(a.takeTerm(0)).rejects.toMatchObject({ code: 'controller-deposed' });
});
