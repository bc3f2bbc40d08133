/** Reads `import-sources.yaml`, which lists the allowed sources and their credentials. */
import { type Static, Type } from 'typebox';
import { Failure } from '#common';
import { readSecretFile } from '#common/documents/secret-file';

const text = Type.Optional(Type.String({ minLength: 1 }));
const url = Type.Optional(Type.String({ pattern: '^https?://[^/?#@\\s]+(/[^?#\\s]*)?$' }));
const Source = Type.Object(
  {
    endpoint: Type.Optional(Type.String({ pattern: '^https?://[^/?#@\\s]+/?$' })),
    accessKey: text,
    secretKey: text,
    sessionToken: text,
    authUrl: url,
    storageUrl: url,
    user: text,
    password: text,
    project: text,
    userDomain: text,
    projectDomain: text,
    applicationCredentialId: text,
    applicationCredentialSecret: text,
    region: text,
    addressingStyle: Type.Optional(Type.Enum(['path', 'virtual'])),
    caFile: text,
    timeoutSeconds: Type.Optional(Type.Integer({ minimum: 1, maximum: 3_600 })),
    verifyEtags: Type.Optional(Type.Boolean()),
  },
  { additionalProperties: false },
);
export type SourceSettings = Static<typeof Source>;

const code = 'bad-import-sources';
const expected =
  'names, each with endpoint, accessKey and secretKey (S3), or with authUrl and either user and password or an application credential (Swift)';

export function readImportSources(path: string): ReadonlyMap<string, SourceSettings> {
  const sources = Object.entries(
    readSecretFile(path, { schema: Type.Record(Type.String(), Source), code, expected }) ?? {},
  );
  for (const [name, source] of sources) {
    const fault = faultOf(name, source);
    if (fault !== undefined) throw new Failure('invalid', code, `${path}: source ${name} ${fault}`);
  }
  return new Map(sources);
}

function faultOf(name: string, source: SourceSettings): string | undefined {
  const { endpoint, authUrl, storageUrl, applicationCredentialId } = source;
  if (!/^[\w.-]{1,63}$/.test(name))
    return 'needs a name of letters, digits, dots, hyphens and underscores';
  if ((endpoint === undefined) === (authUrl === undefined))
    return 'needs either endpoint (S3) or authUrl (Swift)';
  if ([endpoint, authUrl, storageUrl].some((input) => input && !URL.canParse(input)))
    return 'has an invalid URL';
  const needs = (...keys: (keyof SourceSettings)[]) => {
    const absent = keys.filter((key) => source[key] === undefined);
    return absent.length === 0 ? undefined : `needs ${absent.join(' and ')}`;
  };
  if (endpoint !== undefined) return needs('accessKey', 'secretKey');
  if (applicationCredentialId !== undefined) return needs('applicationCredentialSecret');
  return /\/v3\/?$/.test(authUrl ?? '')
    ? needs('user', 'password', 'project')
    : needs('user', 'password');
}
