/** Writes and reads whole files with libnfs 4 or 5, since the kernel may have no NFS client. */
import { randomBytes } from 'node:crypto';
import { constants } from 'node:fs';
import { Failure } from '#common';
import { findProgram } from '#common/system/distribution';
import { loadKoffi } from '#common/system/koffi';

/** It sends one request at a time. */
const requestBytes = 256 * 1024;

export function transferOverNfs(
  url: string,
  { paths, bytes, isWrite }: { paths: readonly string[]; bytes: number; isWrite: boolean },
): void {
  const library = ['13', '14']
    .flatMap((version) =>
      ['x86_64', 'aarch64'].map((cpu) => `/usr/lib/${cpu}-linux-gnu/libnfs.so.${version}`),
    )
    .find((path) => findProgram(path));
  if (library === undefined)
    throw new Failure('missing', 'tool-missing', 'libnfs is missing. Install libnfs-utils');
  const libnfs = loadKoffi().load(library);
  const context = libnfs.func('void *nfs_init_context()')();
  const bind = (name: string, parameters: string) => {
    const call = libnfs.func(`int nfs_${name}(void *, ${parameters})`);
    return (...values: unknown[]): number => {
      const result = Number(call(context, ...values));
      if (result >= 0) return result;
      const why = libnfs.func('const char *nfs_get_error(void *)')(context);
      throw new Failure('unreachable', 'tool-failed', `NFS ${name} failed for ${url}: ${why}`);
    };
  };
  const open = bind('open', 'const char *, int, _Out_ void **');
  const move = bind(isWrite ? 'pwrite' : 'pread', 'void *, uint64_t, uint64_t, void *');
  const close = bind('close', 'void *');
  const flags = isWrite ? constants.O_WRONLY | constants.O_CREAT : constants.O_RDONLY;
  const chunk = randomBytes(requestBytes);
  try {
    // It sets the version and the port.
    libnfs.func('void *nfs_parse_url_dir(void *, const char *)')(context, url);
    bind('mount', 'const char *, const char *')(new URL(url).hostname, new URL(url).pathname);
    for (const path of paths) {
      const file = [null];
      open(path, flags, file);
      for (let at = 0; at < bytes; at += requestBytes)
        move(file[0], at, Math.min(requestBytes, bytes - at), chunk);
      close(file[0]);
    }
  } finally {
    libnfs.func('void nfs_destroy_context(void *)')(context);
  }
}
