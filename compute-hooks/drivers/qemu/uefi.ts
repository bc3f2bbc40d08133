/**
 * OVMF, the UEFI firmware of guests. Its code is the host's, and each guest has its own variables.
 * Distributions describe their builds as in QEMU's `docs/interop/firmware.json`.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, ifThere } from '#common';
import { installAdvice } from '#common/system/distribution';
import type { DriverDetails } from '../capabilities.ts';
import type { GuestSpec } from '../driver.ts';

interface UefiBuild {
  readonly code: string;
  /** The variables of a new machine. */
  readonly template: string;
}

/** A guest's two flash devices. */
export interface UefiFiles {
  readonly code: string;
  readonly variables: string;
}

export type Chipset = 'q35' | 'i440fx';

export const variablesFile = 'uefi.vars';
/** OVMF deletes the boot entries of disks that it does not boot from, so a rescue has its own. */
const rescueFile = 'rescue.vars';

const descriptors = '/usr/share/qemu/firmware';
/** Above the size of any build's variables. A compromised QEMU could enlarge the file. */
const variablesBytesMax = 1024 * 1024;

const RawFile = Type.Object({ filename: Type.String(), format: Type.Literal('raw') });
const Descriptor = Type.Object({
  mapping: Type.Object({ executable: RawFile, 'nvram-template': RawFile }),
  targets: Type.Array(
    Type.Object({ architecture: Type.String(), machines: Type.Array(Type.String()) }),
  ),
  features: Type.Array(Type.String()),
});

/** The installed builds without Secure Boot, in the distribution's order of preference. */
function uefiBuilds(chipset: Chipset): UefiBuild[] {
  const names = ifThere(() => fs.readdirSync(descriptors)) ?? [];
  return names.toSorted().flatMap((name) => {
    const descriptor = readDescriptor(join(descriptors, name));
    if (!Value.Check(Descriptor, descriptor)) return [];
    const { mapping, targets, features } = descriptor;
    const fits = targets.some(
      ({ architecture, machines }) =>
        architecture === 'x86_64' && machines.includes(`pc-${chipset}-*`),
    );
    const [code, template] = [mapping.executable.filename, mapping['nvram-template'].filename];
    const isPlain = !features.includes('requires-smm') && !features.includes('enrolled-keys');
    return fits && isPlain && fs.existsSync(code) ? [{ code, template }] : [];
  });
}

/** Adds or removes the capability, according to what is installed now. */
export function withInstalledUefi(driver: DriverDetails, chipset: Chipset): DriverDetails {
  const can = driver.can.filter((name) => name !== 'uefi');
  return { ...driver, can: uefiBuilds(chipset).length > 0 ? [...can, 'uefi'] : can };
}

/** An empty file disables a build, and a package may be replacing one right now. */
function readDescriptor(path: string): unknown {
  try {
    return JSON.parse(ifThere(() => fs.readFileSync(path, 'utf8')) ?? 'null');
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

/**
 * Creates the variables in the guest's folder, unless it has them: those are newer than the spec's.
 * Undefined for a guest that boots by BIOS.
 */
export function ensureUefiFiles(
  { id, uefi }: GuestSpec,
  folder: string,
  chipset: Chipset,
): UefiFiles | undefined {
  if (uefi === undefined) return undefined;
  const variables = join(folder, uefi.isRescue ? rescueFile : variablesFile);
  const own = uefi.isRescue ? undefined : readVariables(variables);
  const known = own ?? uefi.variables;
  const builds = uefiBuilds(chipset);
  const build = builds.find(
    ({ template }) => known === undefined || fs.statSync(template).size === known.length,
  );
  if (build === undefined) {
    const cause =
      builds.length === 0
        ? `its host has no OVMF. Install it; ${installAdvice('servers')}`
        : "its variables do not fit the host's build of OVMF. Move it to a host of its first distribution";
    throw new Failure('conflict', 'no-firmware', `Server ${id} boots by UEFI, and ${cause}`);
  }
  if (own === undefined) writeVariables(variables, known ?? fs.readFileSync(build.template));
  return { code: build.code, variables };
}

export function readVariables(path: string): Buffer | undefined {
  const file = ifThere(() => fs.openSync(path, 'r'));
  if (file === undefined) return undefined;
  try {
    const bytes = Buffer.alloc(variablesBytesMax);
    return bytes.subarray(0, fs.readSync(file, bytes));
  } finally {
    fs.closeSync(file);
  }
}

export function writeVariables(path: string, bytes: Buffer): void {
  fs.writeFileSync(`${path}.half`, bytes, { mode: 0o600, flush: true });
  fs.renameSync(`${path}.half`, path);
}
