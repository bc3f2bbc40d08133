/** The valid condition keys. A misspelled key never has a value, so its Deny would not apply. */

const keys = (prefix: string, names: string): readonly string[] =>
  names
    .trim()
    .toLowerCase()
    .split(/\s+/)
    .map((name) => `${prefix}:${name}`);

/** The claims of a web identity that policies can read. */
export const jwtClaims: readonly string[] =
  `aud client_id email family_name given_name groups iss jti
  middle_name name nickname preferred_username profile scope sub upn`.split(/\s+/);

/** A name that ends with a slash is followed by a tag's key. */
const evaluated = new Set([
  // `request-context.ts` has the values of these keys.
  ...keys(
    'aws',
    `CurrentTime EpochTime PrincipalAccount PrincipalArn PrincipalIsAWSService PrincipalType Referer ResourceAccount
     SecureTransport SourceIp UserAgent userid username ViaAWSService`,
  ),
  ...keys(
    's3',
    `authType delimiter ExistingObjectTag/ if-match if-none-match max-keys object-lock-legal-hold
     object-lock-mode object-lock-remaining-retention-days object-lock-retain-until-date prefix RequestObjectTag/
     RequestObjectTagKeys ResourceAccount signatureAge signatureversion VersionId x-amz-acl x-amz-bucket-namespace
     x-amz-content-sha256 x-amz-copy-source x-amz-grant-full-control x-amz-grant-read x-amz-grant-read-acp
     x-amz-grant-write x-amz-grant-write-acp x-amz-metadata-directive x-amz-object-ownership
     x-amz-server-side-encryption x-amz-server-side-encryption-aws-kms-key-id
     x-amz-server-side-encryption-customer-algorithm x-amz-storage-class x-amz-website-redirect-location`,
  ),
  ...keys('jwt', jwtClaims.join(' ')),
  // `iam/query-api.ts` has the values of these keys.
  ...keys('sts', 'ExternalId RoleSessionName'),
  ...keys('iam', 'PolicyARN'),
]);

/** Never present here, as in AWS without a VPC, organization, MFA or access point. */
const absent = new Set([
  ...keys(
    'aws',
    `AssumedRoot CalledVia CalledViaAWSMCP CalledViaFirst CalledViaLast ChatbotSourceArn Ec2InstanceSourcePrivateIPv4
     Ec2InstanceSourceVpc FederatedProvider IsMcpServiceAction MultiFactorAuthAge MultiFactorAuthPresent PrincipalOrgID
     PrincipalOrgPaths PrincipalServiceName PrincipalServiceNamesList ResourceOrgID ResourceOrgPaths SourceAccount SourceArn
     SourceIdentity SourceOrgID SourceOrgPaths SourceOwner SourceVpc SourceVpcArn SourceVpce ViaAWSMCPService VpceAccount
     VpceOrgID VpceOrgPaths VpcSourceIp`,
  ),
  ...keys(
    's3',
    `AccessGrantsInstanceArn AccessGrantScope AccessPointNetworkOrigin AccessPointTag/ DataAccessPointAccount
     DataAccessPointArn destinationRegion ExistingJobOperation ExistingJobPriority isReplicationPauseRequest
     JobSuspendedCause RequestJobOperation RequestJobPriority`,
  ),
]);

/** AWS would have a value for these keys, and this server has none. */
const unevaluated = new Set([
  ...keys(
    'aws',
    'groups PrincipalTag/ RequestedRegion RequestTag/ ResourceTag/ TagKeys TokenIssueTime',
  ),
  ...keys(
    's3',
    'BucketTag/ InventoryAccessibleOptionalFields LocationConstraint ObjectCreationOperation TlsVersion',
  ),
]);

/**
 * The keys of services that do not exist here. They are never present, like the keys in `absent`.
 */
const ofOtherServices =
  /^(codebuild|ec2|glue|identitycenter|identitystore|kms|lambda|s3-object-lambda|ssm):./;

/** AWS or MinIO would have a value for other keys with these prefixes than `evaluated` lists. */
const ofIdentity = /^(iam|jwt|ldap|saml|sts|svc):./;

/** A claim of an OpenID provider, such as `login.example:sub`. Only trust policies can read it. */
const ofProvider = /^([^:][^:./]*[./][^:]+|[^:]+:\d+[^:]*):./;

export type ConditionKeySupport = 'known' | 'not-implemented' | 'unknown';

export interface KeyPlace {
  readonly trust?: boolean;
  /** The OpenID providers that the statement names. */
  readonly federated?: readonly string[] | undefined;
}

export function conditionKeySupport(key: string, place: KeyPlace): ConditionKeySupport {
  const name = withoutTag(key);
  if (isEverPresent(key, place) || absent.has(name) || ofOtherServices.test(name)) return 'known';
  const isValid = unevaluated.has(name) || ofIdentity.test(name) || ofProvider.test(key);
  return isValid ? 'not-implemented' : 'unknown';
}

/** The issuer, without its scheme, that a `Federated` principal names. */
export const issuerOf = (principal: string): string =>
  principal.replace(/^(arn:aws:iam::[\w-]*:oidc-provider\/|https?:\/\/)|\/$/g, '');

const withoutTag = (key: string): string => key.toLowerCase().replace(/\/.+/s, '/');

/** Whether any request has a value for the key. */
export function isEverPresent(key: string, { trust, federated = [] }: KeyPlace): boolean {
  const isClaimOf = (name: string) =>
    key.toLowerCase().startsWith(`${issuerOf(name).toLowerCase()}:`);
  if (trust === true && (ofProvider.test(key) || federated.some(isClaimOf))) return true;
  return evaluated.has(withoutTag(key)) || isHeaderKey(withoutTag(key));
}

const types: readonly (readonly [string, RegExp])[] = [
  ['IpAddress', /^aws:sourceip$/],
  ['Bool', /^aws:(securetransport|principalisawsservice|viaawsservice)$/],
  ['Date', /^aws:currenttime$|retain-until-date$/],
  ['Arn', /^(aws:principalarn|iam:policyarn)$/],
  ['Numeric', /^s3:(max-keys|signatureage|object-lock-remaining-retention-days)$/],
  ['String', /^aws:(referer|useragent|username|userid|principaltype)$/],
  ['String', /^s3:(authtype|signatureversion|x-amz-(acl|storage-class|server-side-encryption))$/],
];

/** The family of operators for the key's values; undefined if they may have any form. */
export function typeOfKey(key: string): string | undefined {
  return types.find(([, names]) => names.test(key))?.[0];
}

function isHeaderKey(name: string): boolean {
  return /^s3:x-amz-(meta-.+|checksum-.+|object-lock-.+|tagging(-directive)?|copy-source-.+|server-side-encryption-(context|bucket-key-enabled))$/.test(
    name,
  );
}
