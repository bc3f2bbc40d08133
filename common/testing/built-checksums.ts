/** The native checksum library for tests, built once for each version of its source. */
import { join } from 'node:path';
import { buildNative, isBuilt, nativeFileIn } from '../native/build.ts';
import { loadNativeChecksums, type NativeChecksums } from '../native/native-checksums.ts';

export async function builtChecksumsFile(): Promise<string> {
  const file = nativeFileIn(join(import.meta.dirname, '../../.cache'));
  if (!isBuilt(file)) await buildNative(file, 'cc');
  return file;
}

/** Empty on other processors than x86-64. */
export async function builtChecksums(features?: number): Promise<NativeChecksums> {
  if (process.arch !== 'x64') return { crcs: undefined, md5: undefined };
  return loadNativeChecksums(await builtChecksumsFile(), features);
}
