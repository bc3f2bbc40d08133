/** The state of a replacement of the cluster CA (docs/formats/ca-rotation.md). */
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, ifThere } from '#common';
import type { CertificateAndKey } from '#wire';
import { type DataFolder, writePrivate } from '../folder/data-folder.ts';

export const rotationFile = 'ca-rotation.json';
/** This file is copied by hand to a member that missed a rotation. It is not shared. */
export const catchUpFile = 'ca-catch-up.json';

const phases = ['trust', 'issue', 'drop', 'done'] as const;
const Pair = Type.Object({ certificate: Type.String(), key: Type.String() });
const RotationFile = Type.Object({
  format: Type.Literal('pileus-ca-rotation'),
  version: Type.Literal(1),
  generation: Type.Integer({ minimum: 1 }),
  phase: Type.Enum(phases),
  /** The first CA signs. Empty when done: `authority.pem` and `authority.key` apply again. */
  authorities: Type.Array(Pair),
  holdBefore: Type.Optional(Type.Enum(['issue', 'drop'])),
  /** Machines that no phase waits for. */
  without: Type.Array(Type.String()),
});

export interface Rotation {
  readonly generation: number;
  readonly phase: (typeof phases)[number];
  readonly authorities: readonly CertificateAndKey[];
  readonly holdBefore?: 'issue' | 'drop' | undefined;
  readonly without: readonly string[];
}

/** Rises with every phase of every rotation. */
export const stepOf = (rotation: Rotation | undefined): number =>
  rotation === undefined ? 0 : rotation.generation * phases.length + phases.indexOf(rotation.phase);

export const encodeRotation = (rotation: Rotation): string =>
  `${JSON.stringify({ format: 'pileus-ca-rotation', version: 1, ...rotation }, null, 2)}\n`;

export function decodeRotation(text: string, where: string): Rotation {
  const unreadable = (cause?: unknown) => {
    const message = `${where} is corrupt or of a newer release. Restore it from another member or a backup`;
    return new Failure('corrupt', 'file-unreadable', message, { cause });
  };
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch (cause) {
    throw unreadable(cause);
  }
  if (!Value.Check(RotationFile, document)) throw unreadable();
  const { format: _format, version: _version, ...rotation } = document;
  return rotation;
}

/** The newest state that this machine knows. Undefined if the CA was never replaced. */
export function findRotation(folder: DataFolder): Rotation | undefined {
  const [shared, copied] = [rotationFile, catchUpFile].map((name) => {
    const path = folder.path('secrets', name);
    const text = ifThere(() => folder.files.readFileSync(path, 'utf8'));
    return text === undefined ? undefined : decodeRotation(text, path);
  });
  return stepOf(copied) > stepOf(shared) ? copied : shared;
}

export function saveRotation(folder: DataFolder, rotation: Rotation): void {
  writePrivate(folder.files, folder.path('secrets', rotationFile), encodeRotation(rotation));
}

export function completedRotations(folder: DataFolder): number {
  const rotation = findRotation(folder);
  return rotation === undefined ? 0 : rotation.generation - Number(rotation.phase !== 'done');
}
