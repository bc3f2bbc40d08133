/** TOTP passcodes (RFC 6238: HMAC-SHA-1, six digits, 30 s) for credentials of type `totp`. */
import { createHmac, timingSafeEqual } from 'node:crypto';
import type { Random } from '#common';
import type { IdentityCore } from '../core.ts';

const periodS = 30;
const alphabet = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';

/** Base32 (RFC 4648), ignoring padding and case; undefined if malformed. */
export function decodeBase32(text: string): Buffer | undefined {
  let bits = 0;
  let held = 0;
  const bytes: number[] = [];
  for (const letter of text.trim().toUpperCase().replace(/=+$/, '')) {
    const value = alphabet.indexOf(letter);
    if (value < 0) return undefined;
    held = (held << 5) | value;
    bits += 5;
    if (bits < 8) continue;
    bits -= 8;
    bytes.push((held >> bits) & 0xff);
    held &= (1 << bits) - 1;
  }
  return bytes.length === 0 ? undefined : Buffer.from(bytes);
}

/** Truncates the HMAC to six digits as in RFC 4226. */
export function passcodeAt(secret: Buffer, window: number): string {
  const counter = Buffer.alloc(8);
  counter.writeBigUInt64BE(BigInt(window));
  const hash = createHmac('sha1', secret).update(counter).digest();
  const offset = hash.readUInt8(hash.length - 1) & 0x0f;
  const number = (hash.readUInt32BE(offset) & 0x7fff_ffff) % 1_000_000;
  return String(number).padStart(6, '0');
}

const windowAt = (nowUs: number): number => Math.floor(nowUs / 1e6 / periodS);

export function passcodesNow(secret: Buffer, nowUs: number, before: number): string[] {
  const window = windowAt(nowUs);
  return Array.from({ length: before + 1 }, (_, back) => passcodeAt(secret, window - back));
}

export const randomBase32 = (random: Random, length: number): string =>
  Array.from({ length }, () => alphabet.charAt(random.below(alphabet.length))).join('');

/**
 * The window to which the passcode belongs, if it is valid now. Apps show the digits in groups, so
 * spaces are ignored.
 */
export function findWindow(
  { clock, settings }: Pick<IdentityCore, 'clock' | 'settings'>,
  base32: string,
  passcode: string,
): number | undefined {
  const secret = decodeBase32(base32);
  const given = Buffer.from(passcode.replace(/\s/g, ''));
  if (secret === undefined || given.length !== 6) return undefined;
  const nowUs = clock.nowUs();
  const valid = passcodesNow(secret, nowUs, settings.totpWindowsBefore);
  const back = valid.findIndex((code) => timingSafeEqual(given, Buffer.from(code)));
  return back < 0 ? undefined : windowAt(nowUs) - back;
}
