/** Admin passwords, which are returned to the caller, passed to the guest, and never stored. */
import type { ComputeCore } from './core.ts';

const letters = 'ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz23456789';
const length = 12;
const storedMax = 1_000;

export function newPassword(core: ComputeCore): string {
  let password = '';
  while (password.length < length)
    // Rejection sampling avoids modulo bias.
    for (const byte of core.random.bytes(length))
      if (byte < 256 - (256 % letters.length) && password.length < length)
        password += letters[byte % letters.length];
  return password;
}

/** Holds the password in memory until the guest starts. */
export function keepPassword(core: ComputeCore, serverId: string, password: string): void {
  const [oldest] = core.passwords.keys();
  if (core.passwords.size >= storedMax && oldest !== undefined) core.passwords.delete(oldest);
  core.passwords.set(serverId, password);
}
