import { expect, onTestFinished, test } from 'vitest';
import {
  blueKey,
  redKey,
  startS3TestServer,
  type TestKey,
} from '../../proxy/s3/testing/s3-test-server.ts';
import { loads } from './loads.ts';
import { measureAlone, measureBeside, prepareBusy, prepareQuiet } from './neighbours-bench.ts';
import { renderNeighbours } from './neighbours-command.ts';

test('a load runs beside the quiet project, and its row has every figure', async () => {
  const server = await startS3TestServer();
  onTestFinished(() => server.close());
  const sessionFor = ({ accessKey, secret: secretKey }: TestKey) =>
    ({
      dialect: 's3',
      origin: server.endpoint,
      basePath: '',
      accessKey,
      secretKey,
      region: 'us-east-1',
    }) as const;
  const store = { name: 'Pileus', busy: sessionFor(blueKey), quiet: sessionFor(redKey), pids: [] };
  await prepareBusy(store, 1);
  await prepareQuiet(store, 1);
  for (const load of loads.slice(0, 1)) {
    const alone = await measureAlone(store, load, 0.1);
    const row = { ...(await measureBeside(store, load, 0.1)), busy_alone_per_second: alone };
    expect(row).toMatchObject({ quiet_503s: 0, busy_503s: 0 });
    expect(renderNeighbours([row])).toMatch(
      /64 PUTs of 4 KiB\W+Pileus(\W+[\d.,]+){8} PUTs\/s\W+\d+\W+0/,
    );
  }
});
