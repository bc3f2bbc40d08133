/** Continuation tokens of listings: opaque, versioned and validated. */
import { invalidArgument } from '../reply/s3-failure.ts';

export interface ListPosition {
  /** The last key or common prefix of the previous page. */
  readonly after: string;
  /** `after` is a common prefix, so all keys under it are skipped. */
  readonly collapsed?: boolean;
}

export function encodeToken(position: ListPosition): string {
  const kind = position.collapsed === true ? 'p' : 'n';
  return Buffer.from(`1${kind}${position.after}`, 'utf8').toString('base64url');
}

export function decodeToken(token: string): ListPosition {
  const bytes = Buffer.from(token, 'base64url');
  const text = bytes.toString('utf8');
  const kind = text.charAt(1);
  const ours = text.startsWith('1') && (kind === 'n' || kind === 'p') && !text.includes('\ufffd');
  if (!ours || bytes.length > 1200 || bytes.toString('base64url') !== token)
    throw invalidArgument(
      'continuation-token',
      token.slice(0, 200),
      'The continuation token provided is incorrect',
    );
  return { after: text.slice(2), collapsed: kind === 'p' };
}
