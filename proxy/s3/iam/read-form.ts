/** The form that carries a call of IAM or STS. */
import { isUtf8 } from 'node:buffer';
import { textOf } from '../body/read-document.ts';
import { IamFailure } from './iam-failure.ts';

/** `URLSearchParams` alone would replace bytes that are not UTF-8, in a policy for instance. */
export function readForm(document: Buffer): URLSearchParams {
  const text = textOf(document, 'The request', 'InvalidRequest');
  for (const [escaped] of text.matchAll(/(?:%[0-9a-f]{2})+/gi))
    if (!isUtf8(Buffer.from(escaped.replaceAll('%', ''), 'hex')))
      throw new IamFailure(
        'ValidationError',
        'The parameters of IAM and STS requests must be percent-encoded UTF-8.',
      );
  return new URLSearchParams(text);
}

/** Parameters that restrict permissions. Ignoring one would grant too much. */
const restrictions = /^(PermissionsBoundary|PolicyArns)(\.|$)/;

export function refuseRestrictions(form: URLSearchParams): void {
  for (const [name, value] of form) {
    const parameter = restrictions.exec(name)?.[1];
    if (parameter !== undefined && value !== '')
      throw new IamFailure(
        'NotImplemented',
        `The parameter ${parameter} is not implemented. Omit it, and restrict access with an inline policy.`,
      );
  }
}
