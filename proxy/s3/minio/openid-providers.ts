/** The setting `s3.openIdProviders`, which stands for MinIO's `identity_openid`. */
import { hash } from 'node:crypto';
import { badInput } from '#common/input/bad-input';
import { parseUrl } from '#common/input/urls';
import { fieldsOf } from '#common/setting-parsers';
import type { OpenIdClient } from '../../authenticator.ts';

export interface OpenIdProvider extends OpenIdClient {
  /** The name or ID of the project whose policies the sessions get. */
  readonly project: string;
  /** The claim that names the policies. */
  readonly claim: string;
  /** These policies replace the claim. Every user of the provider gets them, under `roleArn`. */
  readonly policies: readonly string[];
  readonly roleArn: string;
}

/** Parses `NAME=URL#client=ID&OPTION=VALUE`. */
export function parseOpenIdProvider(text: string): OpenIdProvider {
  const [name = '', address = ''] = fieldsOf(text, /^([\w.-]+)=(.+)$/, 'NAME=URL#client=ID');
  const url = parseUrl(address);
  const options = Object.fromEntries(new URLSearchParams(url.hash.slice(1)));
  const { client: clientId, project = 'admin', claim = 'policy', policies, ...unknown } = options;
  if (!clientId || Object.keys(unknown).length > 0)
    throw badInput('it needs client=… after #, and may have claim=…, policies=… and project=…');
  url.hash = '';
  return {
    ...{ name, discoveryUrl: url.href, clientId, project, claim },
    policies: policies?.split(' ').filter(Boolean) ?? [],
    roleArn: `arn:minio:iam:::role/${hash('sha1', clientId, 'base64url')}`,
  };
}
