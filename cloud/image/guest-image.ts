/**
 * The guest image `pileus-guest`. A background operation builds it once from Debian packages, into
 * a cache outside the data folder, and registers it in each new cloud.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import Type from 'typebox';
import { Failure } from '#common';
import { distribution } from '#common/system/distribution';
import { buildCacheFolder } from '#common/system/environment';
import { installPackages, isInstalled, packagesFor } from '#common/system/packages';
import { lastErrorLine, tryTool } from '#common/system/tools';
import { declareWorkflow, hasEnded, type Operations, type Workflow } from '#core/operations';
import type { LocalImages } from './local.ts';

export const guestName = 'pileus-guest';

/** Fixed, so that registration is idempotent. */
export const guestId = '70696c65-7573-4775-8573-740000000002';

export const guestResource = { type: 'guest-image', id: guestName } as const;

const folder = join(import.meta.dirname, '../../tools/guest-image');
const fileName = 'pileus-guest.qcow2';
const shipped = join(folder, '.cache');
const launcherCache = buildCacheFolder();
/** Next to the sources, unless npm or the Debian package owns that folder. */
const cache =
  launcherCache === undefined || fs.existsSync(join(shipped, fileName))
    ? shipped
    : join(launcherCache, 'guest-image');
const file = join(cache, fileName);

export const isGuestBuilt = (): boolean => fs.existsSync(file);
export const canBuildGuest = (): boolean =>
  process.getuid?.() === 0 && process.arch === 'x64' && distribution.installer === 'apt';

const buildTimeoutMs = 900_000;
const buildOutputBytesMax = 64 * 1024 * 1024;

export function guestWorkflow(
  images: LocalImages,
  adminProject: () => Promise<string | undefined>,
): Workflow {
  return declareWorkflow({
    name: 'image.guest',
    destroys: false,
    input: Type.Object({}),
    steps: [
      {
        name: 'build',
        timeoutMs: buildTimeoutMs,
        retriesMax: 0,
        run: ({ signal }) => build(signal),
      },
      {
        name: 'register',
        timeoutMs: 300_000,
        retriesMax: 3,
        run: async ({ signal }) => {
          // After a failover, the first step ran on another machine.
          if (!isGuestBuilt()) await build(signal);
          const body = fs.createReadStream(file, { highWaterMark: 1024 * 1024 });
          const owner = (await adminProject()) ?? null;
          await images.create({ ...guestImage, owner }, body, fs.statSync(file).size);
          return undefined;
        },
      },
    ],
  });
}

const guestImage = {
  id: guestId,
  name: guestName,
  visibility: 'public',
  properties: new Map([
    ['os_distro', 'pileus'],
    ['os_type', 'linux'],
    ['architecture', 'x86_64'],
  ]),
} as const;

/** Runs at every start. An image that a user has deleted is not registered again. */
export async function registerGuest(parts: {
  readonly operations: Operations;
  readonly images: { readonly local: LocalImages };
  readonly identity: { projectId(name: string): Promise<string | undefined> };
}): Promise<void> {
  const { operations, images } = parts;
  const admin = await parts.identity.projectId('admin');
  if (admin !== undefined) await images.local.adopt(guestId, admin);
  const last = await operations.findLatest(guestResource);
  const mayBegin = last === undefined || (hasEnded(last) && last.state !== 'succeeded');
  if (!mayBegin || (await images.local.find(guestId))?.status === 'active') return;
  await operations.start({ workflow: 'image.guest', input: {}, resource: guestResource });
}

export const guestAdvice =
  distribution.installer !== 'apt'
    ? `upload another image, or run tools/guest-image/build.sh on Debian and copy the result to ${file}`
    : `as root run: ${folder}/build.sh ${file}; the next start takes it`;

/** Builds the image unless it is up to date, and returns its path. */
export async function ensureGuestImage(signal: AbortSignal): Promise<string> {
  await build(signal);
  return file;
}

async function build(signal: AbortSignal): Promise<undefined> {
  if (isGuestBuilt() && (isFresh() || !canBuildGuest())) return undefined;
  if (!canBuildGuest())
    throw new Failure(
      'denied',
      'guest-image-unbuilt',
      `Building the guest image requires root on Debian or Ubuntu (x86-64); ${guestAdvice}`,
    );
  fs.mkdirSync(cache, { recursive: true });
  // The build does not start the emulator.
  const missing = packagesFor.guest.filter(
    (name) => !name.startsWith('qemu-system') && !isInstalled(name),
  );
  if (missing.length > 0) await installPackages(missing, signal);
  const script = join(folder, 'build.sh');
  const result = await tryTool([script, file], {
    inheritsEnvironment: true,
    env: { DEBIAN_FRONTEND: 'noninteractive', GUEST_IMAGE_CACHE: cache },
    outputBytesMax: buildOutputBytesMax,
    timeoutMs: Number.POSITIVE_INFINITY,
    killSignal: 'SIGTERM',
    signal,
  });
  if (result.failure === undefined) return undefined;
  const message = `${script}: ${lastErrorLine(result)}; ${guestAdvice}`;
  throw new Failure('invalid', 'guest-image-failed', message);
}

function isFresh(): boolean {
  const builtMs = fs.statSync(file).mtimeMs;
  const sources = fs.readdirSync(folder, { recursive: true, encoding: 'utf8' });
  return sources.every((name) => {
    if (name.startsWith('.cache')) return true;
    const source = fs.lstatSync(join(folder, name));
    return !source.isFile() || source.mtimeMs <= builtMs;
  });
}
