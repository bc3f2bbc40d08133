/** Pulls `docker://REGISTRY/NAME:TAG` from an allowed registry, as a Docker archive. */

import { spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import Type from 'typebox';
import { Value } from 'typebox/value';
import { isFailure, unlessLate } from '#common';
import { asJob, beginJob } from '#common/confinement/cgroups';
import { runTool, toolEnvironment } from '#common/system/tools';
import { toolLimits } from '#core/disk-files/qemu-img';
import type { Download } from '../content/web-download.ts';
import type { ImageCore } from '../core.ts';
import { invalid } from '../failures.ts';

interface Reference {
  /** `docker://REGISTRY/NAME`. */
  readonly repository: string;
  /** `:TAG` or `@DIGEST`. */
  readonly version: string;
  readonly verifiesTls: boolean;
}

const pattern =
  /^(docker:\/\/([a-z0-9.-]+(?::\d{1,5})?)(?:\/[a-z0-9][a-z0-9._-]{0,127}){1,8})(:\w[\w.-]{0,127}|@sha256:[0-9a-f]{64})?$/;

export const isRegistryUri = (uri: string): boolean => uri.startsWith('docker://');

export function parseReference(allowed: readonly string[], uri: string): Reference {
  const [, repository, registry = '', version = ':latest'] = pattern.exec(uri) ?? [];
  // Any other first part would mean a user of Docker Hub.
  if (repository === undefined || !/[.:]|^localhost$/.test(registry))
    throw invalid(
      `${uri.slice(0, 255)} is not an image reference. Use docker://REGISTRY/NAME:TAG.`,
    );
  const verifiesTls = allowed.includes(registry);
  if (!verifiesTls && !allowed.includes(`http://${registry}`))
    throw invalid(
      `The registry ${registry.slice(0, 255)} is not allowed. Ask the operator to add it to image.registries, or upload an archive.`,
    );
  return { repository, version, verifiesTls };
}

const Index = Type.Object({
  manifests: Type.Array(
    Type.Object({
      digest: Type.String({ pattern: '^sha256:[0-9a-f]{64}$' }),
      platform: Type.Optional(Type.Object({ os: Type.String(), architecture: Type.String() })),
    }),
  ),
});

/** The digest of the manifest for this platform. */
async function resolve(
  reference: Reference,
  tool: { readonly signal: AbortSignal; readonly limited: readonly string[] },
  isNested = false,
): Promise<string> {
  const { signal, limited } = tool;
  const name = reference.repository + reference.version;
  const text = await runTool(
    [
      ...limited,
      'skopeo',
      'inspect',
      '--raw',
      '--no-creds',
      `--tls-verify=${reference.verifiesTls}`,
      name,
    ],
    { signal },
  ).catch((error: unknown) => {
    signal.throwIfAborted();
    throw isFailure(error) ? pullFailure(error.sentence) : error;
  });
  const keys = new Set<string>();
  // Go matches JSON keys without regard to case.
  const manifest: unknown = JSON.parse(text, (key, value) => keys.add(key.toUpperCase()) && value);
  // `urls` would make this host fetch from addresses that the image's author chose.
  if (keys.has('URLS')) throw pullFailure('it has layers outside the registry');
  if (!keys.has('MANIFESTS')) return `sha256:${hash('sha256', text)}`;
  const entries = !isNested && Value.Check(Index, manifest) ? manifest.manifests : [];
  const entry = entries.find(
    ({ platform }) => platform?.os === 'linux' && platform.architecture === 'amd64',
  );
  if (entry === undefined) throw pullFailure('it has no manifest for linux/amd64');
  return await resolve({ ...reference, version: `@${entry.digest}` }, tool, true);
}

export async function pull(core: ImageCore, uri: string, given: AbortSignal): Promise<Download> {
  const { registries, containerBytesMax, webDownloadTimeoutMs } = core.settings;
  const reference = parseReference(registries, uri);
  await core.prepareContainers?.();
  const digest = await asJob(toolLimits(core.settings), (limited) =>
    resolve(reference, { signal: given, limited }),
  );
  const source = `${reference.repository}@${digest}`;
  const scratch = await core.scratch.open(`${core.newId()}.container`, given);
  const { folder, signal } = scratch;
  const job = await beginJob(toolLimits(core.settings)).catch(async (error: unknown) => {
    await scratch.close();
    throw error;
  });
  const command = [
    ...job.prefix,
    ...[
      'prlimit',
      `--fsize=${containerBytesMax}`,
      'skopeo',
      '--insecure-policy',
      '--tmpdir',
      folder,
    ],
    ...[
      'copy',
      '--quiet',
      '--remove-signatures',
      '--src-no-creds',
      `--src-tls-verify=${reference.verifiesTls}`,
    ],
    ...[source, 'docker-archive:/dev/stdout'],
  ];
  // skopeo opens its output by name, which needs a pipe instead of Node's socket.
  const child = spawn('bash', ['-c', 'exec "$@" > >(cat)', 'pull', ...command], {
    env: toolEnvironment,
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: webDownloadTimeoutMs,
    killSignal: 'SIGKILL',
    signal,
  });
  let errors = '';
  child.stderr.on('data', (chunk: Buffer) => {
    errors = (errors + chunk).slice(-500);
  });
  const ended = Promise.allSettled([once(child, 'close')]);
  // Node discards the unread output of a child that has exited.
  const output = child.stdout.pipe(new PassThrough());
  async function* body(): AsyncGenerator<Buffer> {
    const chunks: AsyncIterator<Buffer> = output[Symbol.asyncIterator]();
    for (let next = chunks.next(); ;) {
      // skopeo is silent while it downloads a layer. Empty chunks let the reader renew its lease.
      const result = await unlessLate(core.clock, core.settings.transferLeaseMs / 4, next);
      if (result?.done) break;
      yield result?.value ?? Buffer.alloc(0);
      if (result !== undefined) next = chunks.next();
    }
    await ended;
    signal.throwIfAborted();
    if (child.exitCode !== 0) throw pullFailure(errors.trim() || 'it timed out');
  }
  const close = async (): Promise<void> => {
    child.kill('SIGKILL');
    child.stdout.destroy();
    await ended;
    await job.end().finally(scratch.close);
  };
  return { body: body(), lengthBytes: undefined, close };
}

const pullFailure = (cause: string) =>
  invalid(`The image could not be pulled: ${cause}. Check its name, and that it is public.`);
