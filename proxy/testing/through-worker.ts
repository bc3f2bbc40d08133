/** With `PILEUS_TEST_HTTP_WORKER=1` the tests of the dialects speak to an HTTP worker, which must answer as the main thread does. */
import { HttpWorkers, type HttpWorkersParts } from '../http-workers/http-workers.ts';

export function testWorkers(parts: HttpWorkersParts): HttpWorkers | undefined {
  return process.env.PILEUS_TEST_HTTP_WORKER === '1' ? new HttpWorkers(parts) : undefined;
}

/** With `PILEUS_TEST_NODE_HTTP=1` all requests of these tests are read by Node's parser, ordinary ones too. */
export const isNodeOnly = process.env.PILEUS_TEST_NODE_HTTP === '1';

/** Where to find a worker for the dialect; the main thread's own port when there are none. */
export async function portThrough(
  workers: HttpWorkers | undefined,
  name: string,
  mainPort: number,
): Promise<number> {
  const address = { host: '127.0.0.1', port: 0 };
  const worker = await workers?.start([{ name, address }]);
  return worker?.ports[0] ?? mainPort;
}
