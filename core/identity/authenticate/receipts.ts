/**
 * Auth receipts for partial MFA logins, encrypted so that only this cloud can read or issue a
 * receipt.
 */
import { isFailure } from '#common';
import type { IdentityCore } from '../core.ts';

export interface Receipt {
  readonly userId: string;
  readonly methods: readonly string[];
  /** The user's cutoff when the methods succeeded. Absent in a receipt of release 0.3. */
  readonly cutoffUs?: number;
  readonly issuedAtUs: number;
  readonly expiresAtUs: number;
}

const purpose = 'auth receipt';
// A genuine receipt, with three methods and an ID, is shorter.
const charactersMax = 1024;

export function encryptReceipt(
  core: IdentityCore,
  { userId, methods, cutoffUs }: Required<Pick<Receipt, 'userId' | 'methods' | 'cutoffUs'>>,
): { readonly text: string; readonly receipt: Receipt } {
  const issuedAtUs = core.clock.latestUs();
  const expiresAtUs = issuedAtUs + core.settings.receiptLifetimeS * 1e6;
  const receipt = { userId, methods, cutoffUs, issuedAtUs, expiresAtUs };
  return { text: core.sealer.seal(purpose, JSON.stringify(receipt)), receipt };
}

export function decryptReceipt(core: IdentityCore, text: string): Receipt | undefined {
  if (text.length > charactersMax) return undefined;
  let opened: string;
  try {
    opened = core.sealer.open(purpose, text);
  } catch (error) {
    // Decryption reports corruption, which for client input means a forgery.
    if (isFailure(error, 'corrupt')) return undefined;
    throw error;
  }
  // Decryption authenticated the text, so the cast is safe.
  const receipt = JSON.parse(opened) as Receipt;
  return receipt.expiresAtUs > core.clock.latestUs() ? receipt : undefined;
}
