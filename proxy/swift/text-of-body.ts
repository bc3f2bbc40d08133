/** A request's document as text. */
import { decodeText, messageOf } from '#common';
import { refusal } from './refusal.ts';

/** Answers 400 with the cause for an encoding that cannot be read. */
export function textOfBody(body: Buffer, name: string): string {
  try {
    return decodeText(body, name);
  } catch (error) {
    throw refusal('bad-request', `${messageOf(error)}\n`);
  }
}
