/** The errors of MinIO's admin API, whose codes its clients match. */
import { Failure, type FailureKind } from '#common';
import { type IamCode, IamFailure } from '../../iam/iam-failure.ts';
import { renderedError } from '../../reply/render-error.ts';

const codes = {
  AccessDenied: [403, 'denied'],
  NotImplemented: [501, 'invalid'],
  XMinioAdminConfigBadJSON: [400, 'invalid'],
  XMinioAdminGroupNotEmpty: [400, 'conflict'],
  XMinioAdminInvalidAccessKey: [400, 'invalid'],
  XMinioAdminInvalidArgument: [400, 'invalid'],
  XMinioAdminInvalidSecretKey: [400, 'invalid'],
  XMinioAdminNoSuchGroup: [404, 'missing'],
  XMinioAdminNoSuchPolicy: [404, 'missing'],
  XMinioAdminNoSuchUser: [404, 'missing'],
  XMinioAdminPolicyChangeAlreadyApplied: [400, 'conflict'],
  XMinioAdminVersionMismatch: [426, 'invalid'],
  XMinioConfigError: [400, 'invalid'],
  XMinioIAMPolicyInUse: [400, 'conflict'],
  XMinioInvalidIAMCredentials: [404, 'missing'],
} as const satisfies Readonly<Record<string, readonly [number, FailureKind]>>;

export class AdminFailure extends Failure {
  readonly adminCode: keyof typeof codes;

  constructor(code: keyof typeof codes, message: string, cause?: unknown) {
    super(codes[code][1], 'minio-admin-refused', message, { cause });
    this.adminCode = code;
  }
}

/** `mc` compares the message, and then asks for the caller's own keys only. */
export const accessDenied = () => new AdminFailure('AccessDenied', 'Access Denied.');

export const invalidArgument = (message: string) =>
  new AdminFailure('XMinioAdminInvalidArgument', message);

const ofIam: Partial<Record<IamCode, string>> = {
  MalformedPolicyDocument: 'XMinioMalformedIAMPolicy',
  ValidationError: 'XMinioAdminInvalidArgument',
};

export function renderedAdminError(error: unknown) {
  if (error instanceof AdminFailure)
    return { code: error.adminCode, status: codes[error.adminCode][0], message: error.message };
  if (!(error instanceof IamFailure)) return renderedError(error);
  const { iamCode, status, message } = error;
  return { code: ofIam[iamCode] ?? iamCode, status, message };
}
