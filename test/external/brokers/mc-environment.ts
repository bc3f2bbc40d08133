import { dirname, join } from 'node:path';
import { findTestProgram } from '../../../common/testing/programs.ts';
import type { TestCloud } from '../../support/cloud.ts';
import { installPrograms } from '../../support/programs.ts';

/** Puts MinIO's client on the path, with the alias `pileus` for the cloud's administrator. */
export async function mcEnvironment({ data, info }: TestCloud): Promise<Record<string, string>> {
  const mc =
    findTestProgram('mc') ?? join(await installPrograms({ conda: ['minio-client'] }), 'bin/mc');
  const { access_key: key, secret_key: secret } = info.s3;
  return {
    PATH: `${dirname(mc)}:${process.env.PATH}`,
    MC_CONFIG_DIR: join(data, '../mc'),
    MC_UPDATE: 'off',
    MC_HOST_pileus: info.endpoints.s3.replace('://', `://${key}:${secret}@`),
  };
}
