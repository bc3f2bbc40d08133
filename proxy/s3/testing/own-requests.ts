/** An S3 test server that `blueKey` also reaches without its listener, as a migration does. */
import { seededRandom, systemClock } from '#common';
import type { Handler } from '../../exchange.ts';
import { sendToOwnS3 } from '../own-client.ts';
import { blueKey, startS3TestServer } from './s3-test-server.ts';

export async function startWithOwnClient() {
  const prepared = Promise.withResolvers<Handler>();
  const prepare = async (handler: Handler) => prepared.resolve(handler);
  const world = await startS3TestServer({ prepare, proxy: { authCacheMs: 0 } });
  const key = { accessKey: blueKey.accessKey, secretKey: blueKey.secret, region: 'us-east-1' };
  const handler = await prepared.promise;
  const parts = { handler, key, clock: systemClock, random: seededRandom(1) };
  const sendOwn = (request: Parameters<typeof sendToOwnS3>[1]) => sendToOwnS3(parts, request);
  return { ...world, sendOwn };
}
