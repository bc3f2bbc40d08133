/**
 * Twelve-digit AWS account numbers, derived from project IDs because clients reject other forms in
 * ARNs. ARNs are stored and compared with the project ID, and converted on input and output.
 */
import { createHash } from 'node:crypto';

const numberForm = /^\d{12}$/;
const known = new Map<string, string>();
const knownMax = 10_000;

export function accountNumber(project: string): string {
  if (numberForm.test(project)) return project;
  let number = known.get(project);
  if (number === undefined) {
    const digest = createHash('sha256').update(`account ${project}`).digest();
    number = String(digest.readUIntBE(0, 6) % 1e12).padStart(12, '0');
    if (known.size >= knownMax) known.clear();
    known.set(project, number);
  }
  return number;
}

const arnForm = /^(arn:aws[a-z-]*:(?:iam|sts)::)([\w-]+)(:.*)$/s;

/** Replaces the project ID in an IAM or STS ARN with the account number. */
export function arnWithAccountNumber(arn: string): string {
  const [, service = '', project = '', rest = ''] = arnForm.exec(arn) ?? [];
  return project === '' || project === 'aws' ? arn : service + accountNumber(project) + rest;
}

export function accountOfArn(arn: string): string | undefined {
  return arnForm.exec(arn)?.[2];
}

/** Replaces an account number, alone or in an ARN, with the ID of the matching project. */
export function withProjectId(text: string, projects: readonly (string | undefined)[]): string {
  if (!/\d{12}/.test(text)) return text;
  const idOf = (number: string): string =>
    projects.find((project) => project !== undefined && accountNumber(project) === number) ??
    number;
  if (numberForm.test(text)) return idOf(text);
  const [, service = '', account = '', rest = ''] = arnForm.exec(text) ?? [];
  return numberForm.test(account) ? service + idOf(account) + rest : text;
}
