/** An S3 store from the variables and profiles of Amazon's tools, in their order of precedence. */
import { resolve } from 'node:path';
import { parseKnownFiles } from '@smithy/core/config';
import { Failure } from '#common';
import { readCaFile } from '#common/http/outgoing';
import type { S3Endpoint } from '#common/http/s3-client';

type Values = Readonly<Record<string, string | undefined>>;

/** A value, and where it came from. */
interface Given {
  readonly name: string;
  readonly value: string;
}

const amazonRegion = /^(af|ap|ca|eu|il|me|mx|sa|us)(-[a-z]+)+-\d+$/;

const refusal = (message: string): Failure => new Failure('invalid', 'no-bucket-keys', message);

const notSet = (variable: string): Failure =>
  refusal(
    `${variable} is not set. For s3://, export AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or name a profile that has them in AWS_PROFILE`,
  );

/** A file that was saved on Windows leaves a carriage return in each variable. */
function firstOf(values: Values, ...names: string[]): Given | undefined {
  for (const name of names) {
    const value = values[name]?.replace(/[\r\n]+$/, '');
    if (value) return { name, value };
  }
  return undefined;
}

function word(given: Given | undefined): string | undefined {
  if (given === undefined || /^[!-~]+$/.test(given.value)) return given?.value;
  throw refusal(`${given.name} contains white space or a character outside ASCII. Set it again`);
}

async function readProfile(env: Values): Promise<Values> {
  const [filepath, configFilepath] = [env.AWS_SHARED_CREDENTIALS_FILE, env.AWS_CONFIG_FILE];
  const profiles = await parseKnownFiles({
    ...(filepath && { filepath }),
    ...(configFilepath && { configFilepath }),
  });
  const chosen = firstOf(env, 'AWS_PROFILE', 'AWS_DEFAULT_PROFILE');
  const profile = profiles[chosen?.value ?? 'default'];
  if (profile !== undefined) return { ...profile, ...servicesOf(profile, profiles) };
  if (chosen === undefined) return {};
  throw refusal(
    `${chosen.name} names the profile ${chosen.value}, which ~/.aws/config and ~/.aws/credentials do not have. Correct or unset the variable`,
  );
}

/** A profile may have its endpoint for S3 in a section of its own. */
function servicesOf({ services }: Values, sections: Readonly<Record<string, Values>>): Values {
  const section = services === undefined ? {} : sections[`services.${services}`];
  if (section !== undefined) return section;
  throw refusal(
    `~/.aws/config has no section [services ${services}]. Correct the profile's services`,
  );
}

/** The three values come from one place, since a key fits only its own secret and token. */
function keysIn(env: Values, profile: Values) {
  const isExported = firstOf(env, 'AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY') !== undefined;
  const find = (name: string) =>
    isExported ? firstOf(env, name) : firstOf(profile, name.toLowerCase());
  const accessKey = word(find('AWS_ACCESS_KEY_ID'));
  if (accessKey === undefined) throw notSet('AWS_ACCESS_KEY_ID');
  const secretKey = find('AWS_SECRET_ACCESS_KEY')?.value;
  if (secretKey === undefined) throw notSet('AWS_SECRET_ACCESS_KEY');
  const sessionToken = word(find('AWS_SESSION_TOKEN'));
  return { accessKey, secretKey, ...(sessionToken && { sessionToken }) };
}

function endpointIn(given: Given | undefined, region = ''): string {
  if (given === undefined && amazonRegion.test(region)) return `https://s3.${region}.amazonaws.com`;
  if (given === undefined) throw notSet('AWS_ENDPOINT_URL');
  const url = URL.parse(given.value);
  const isHttp = url !== null && /^https?:$/.test(url.protocol);
  if (isHttp && url.href.replace(/\/+$/, '') === url.origin) return given.value;
  // The value may hold a password.
  const message = isHttp
    ? `${given.name} has a path, a query or a user, which requests to the store would not use. Set it to ${url.origin}, and give the bucket and prefix as s3://BUCKET/PREFIX`
    : `${given.name} is not an HTTP URL. Use the form https://HOST[:PORT]`;
  throw new Failure('invalid', 'bad-backup-place', message);
}

type Defined<T> = { [Name in keyof T]: Exclude<T[Name], undefined> };

export async function endpointFrom(env: Values): Promise<Defined<S3Endpoint>> {
  const profile = await readProfile(env);
  const region = word(
    firstOf(env, 'AWS_REGION', 'AWS_DEFAULT_REGION') ?? firstOf(profile, 'region'),
  );
  const url =
    firstOf(env, 'AWS_ENDPOINT_URL_S3', 'AWS_ENDPOINT_URL') ??
    firstOf(profile, 's3.endpoint_url', 'endpoint_url');
  const ca = firstOf(env, 'AWS_CA_BUNDLE') ?? firstOf(profile, 'ca_bundle');
  const endpoint = endpointIn(url, region);
  const style = profile['s3.addressing_style'] ?? 'auto';
  if (ca !== undefined && /^https:/i.test(endpoint)) readCaFile(ca.value);
  return {
    endpoint,
    ...keysIn(env, profile),
    ...(region && { region }),
    ...(ca && { caFile: resolve(ca.value) }),
    ...((style === 'virtual' || (style === 'auto' && !url)) && { addressingStyle: 'virtual' }),
  };
}
