/** The migration guide, from a real MinIO. */
// @covers docs/user docs/operator
// @needs servers awscli curl rclone

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { freePortBase, scratchFolder } from '../../support/cloud.ts';
import { installPrograms } from '../../support/programs.ts';
import { testGuides } from './run-guides.ts';

async function startMinio(): Promise<string> {
  const program = join(await installPrograms({ conda: ['minio-server'] }), 'bin/minio');
  const [folder, address] = [scratchFolder('minio'), `127.0.0.1:${await freePortBase()}`];
  const env = { HOME: folder, MINIO_UPDATE: 'off', MINIO_BROWSER: 'off' };
  const minio = spawn(program, ['server', '--quiet', '--address', address, join(folder, 'data')], {
    env,
    stdio: 'ignore',
  });
  const ended = once(minio, 'exit');
  onTestFinished(async () => {
    minio.kill('SIGKILL');
    await ended;
    fs.rmSync(folder, { recursive: true });
  });
  return `MINIO_URL=http://${address} MINIO_ROOT_USER=minioadmin MINIO_ROOT_PASSWORD=minioadmin
    curl -fs --retry 60 --retry-delay 1 --retry-all-errors $MINIO_URL/minio/health/cluster
    export AWS_ACCESS_KEY_ID=minioadmin AWS_SECRET_ACCESS_KEY=minioadmin AWS_DEFAULT_REGION=us-east-1
    aws --endpoint-url $MINIO_URL s3 mb s3://uploads
    echo a,b | aws --endpoint-url $MINIO_URL s3 cp --content-type text/csv --metadata team=red - 's3://uploads/a b'`;
}

async function installMc(): Promise<string> {
  return `PATH=${await installPrograms({ conda: ['minio-client'] })}/bin:$PATH`;
}

testGuides({
  'user/iam.md': { before: installMc, prints: ['nightly-export', '"LastUsedDate"'] },
  'operator/migrate.md': {
    before: startMinio,
    after: "aws --endpoint-url $AWS_ENDPOINT_URL s3api head-object --bucket uploads --key 'a b'",
    prints: ['"ContentType": "text/csv"', '"team": "red"'],
  },
});
