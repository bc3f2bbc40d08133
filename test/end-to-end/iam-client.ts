/** Signed requests to the IAM and STS query APIs. */
import aws4 from 'aws4';
import { fetch } from '#common/testing/http';

export interface Keys {
  readonly access_key: string;
  readonly secret_key: string;
  readonly token?: string;
}

/** Returns the status, and the keys that the response contains. */
export async function callIam(
  endpoint: string,
  { access_key, secret_key, token }: Keys,
  form: Readonly<Record<string, string>>,
): Promise<{ readonly status: number; readonly keys: Keys }> {
  const body = new URLSearchParams(form).toString();
  const { host } = new URL(endpoint);
  const { headers = {} } = aws4.sign(
    { host, service: 'iam', method: 'POST', path: '/', body },
    { accessKeyId: access_key, secretAccessKey: secret_key, ...(token && { sessionToken: token }) },
  );
  const response = await fetch(`${endpoint}/`, {
    method: 'POST',
    headers: Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, `${value}`])),
    body,
  });
  const xml = await response.text();
  const text = (name: string) => new RegExp(`<${name}>(.*?)<`).exec(xml)?.[1] ?? '';
  const keys = { access_key: text('AccessKeyId'), secret_key: text('SecretAccessKey') };
  return { status: response.status, keys: { ...keys, token: text('SessionToken') } };
}
