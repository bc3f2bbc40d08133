/** How many disks and ports a server can have, under every driver, and the names of its disks. */

/** Includes the root, ephemeral and swap disks. */
export const disksMax = 32;

/** Disks and ports together: the slots of a QEMU guest, less one for a rescue disk. */
export const devicesMax = 43;

const alphabet = 'abcdefghijklmnopqrstuvwxyz';

/** Linux's sequence: `a` to `z`, then `aa`, `ab` and so on. */
export function diskLetters(index: number): string {
  const last = alphabet.charAt(index % alphabet.length);
  const rest = Math.floor(index / alphabet.length);
  return rest === 0 ? last : diskLetters(rest - 1) + last;
}

export const diskNames: readonly string[] = Array.from(
  { length: disksMax },
  (_, at) => `vd${diskLetters(at)}`,
);
