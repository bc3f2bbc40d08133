/** IKE and IPsec policies, and the strongSwan proposals that they stand for. */
import type { NetworkCore } from '../../core.ts';
import { fail } from '../../failures.ts';
import { type Attribute, mutable, type Reader } from '../../model/attributes.ts';
import { integerIn, oneOf, record } from '../../model/readers.ts';
import type { Resource } from '../../model/resource.ts';
import { plainView } from '../../model/views.ts';
import type { CryptoPolicy } from './documents.ts';
import { commonAttributes, insert, refuseUsed, vpnResource } from './records.ts';

const groups: Readonly<Record<string, string>> = {
  group2: 'modp1024',
  group5: 'modp1536',
  group14: 'modp2048',
  group15: 'modp3072',
  group16: 'modp4096',
  group17: 'modp6144',
  group18: 'modp8192',
  group19: 'ecp256',
  group20: 'ecp384',
  group21: 'ecp521',
  group22: 'modp1024s160',
  group23: 'modp2048s224',
  group24: 'modp2048s256',
  group25: 'ecp192',
  group26: 'ecp224',
  group27: 'ecp224bp',
  group28: 'ecp256bp',
  group29: 'ecp384bp',
  group30: 'ecp512bp',
  group31: 'curve25519',
};

const aes = ['aes-128', 'aes-192', 'aes-256'];
const modes = ['gcm-8', 'gcm-12', 'gcm-16', 'ccm-8', 'ccm-12', 'ccm-16'];

export const algorithms = {
  encryption: ['3des', ...aes, ...aes.flatMap((key) => modes.map((mode) => `${key}-${mode}`))],
  auth: ['sha1', 'sha256', 'sha384', 'sha512', 'aes-xcbc'],
  pfs: Object.keys(groups),
};

const isAead = (policy: CryptoPolicy): boolean => /[gc]cm/.test(policy.encryption_algorithm);

export function proposalOf(policy: CryptoPolicy): string {
  const [cipher, auth] = [policy.encryption_algorithm, policy.auth_algorithm].map((name) =>
    name.replaceAll('-', ''),
  );
  // An AEAD cipher authenticates by itself, but IKE still derives keys with the hash.
  const prf = policy.ike_version === undefined ? [] : [`prf${auth}`];
  return [cipher, ...(isAead(policy) ? prf : [auth]), groups[policy.pfs]].join('-');
}

/** `absent` lists the values that Neutron accepts and that are not implemented. */
const choice = (
  values: readonly string[],
  absent: readonly string[],
  byDefault = values[0],
): Attribute =>
  mutable((value) => {
    if (absent.some((one) => one === value))
      throw fail(
        'not-implemented',
        `${value} is not implemented for VPNs. Use one of: ${values.join(', ')}.`,
      );
    return oneOf(values)(value);
  }, byDefault);

const lifetime: Reader = (value) =>
  record({
    units: { read: oneOf(['seconds']), default: 'seconds' },
    value: { read: integerIn(60, 2 ** 31 - 1), default: 3_600 },
  })(value ?? {});

const shared = {
  ...commonAttributes,
  auth_algorithm: choice(algorithms.auth, ['aes-cmac']),
  encryption_algorithm: choice(
    algorithms.encryption,
    aes.map((key) => `${key}-ctr`),
    'aes-128',
  ),
  pfs: choice(algorithms.pfs, [], 'group5'),
  lifetime: mutable(lifetime, lifetime({}), { filter: false, sort: false }),
};

const kinds = {
  ikepolicy: {
    path: 'ikepolicies',
    inUse: ['ike-policy-in-use', 'IKEPolicy'],
    attributes: {
      ...shared,
      ike_version: choice(['v1', 'v2'], []),
      phase1_negotiation_mode: choice(['main'], ['aggressive']),
    },
  },
  ipsecpolicy: {
    path: 'ipsecpolicies',
    inUse: ['ipsec-policy-in-use', 'IPsecPolicy'],
    attributes: {
      ...shared,
      transform_protocol: choice(['esp'], ['ah', 'ah-esp']),
      encapsulation_mode: choice(['tunnel'], ['transport']),
    },
  },
} as const;

export function cryptoPolicies(
  core: NetworkCore,
  kind: keyof typeof kinds,
): Resource<keyof typeof kinds> {
  const { path, attributes, inUse } = kinds[kind];
  return {
    ...vpnResource(kind, path),
    attributes,
    views: async (_db, documents) => documents.map((one) => plainView(attributes, one)),
    create: async (tx, values) => checked(await insert(core, tx, kind, values)),
    update: async (tx, before, values) => {
      if (Object.keys(values).some((name) => !(name in commonAttributes)))
        await refuseUsed(core, tx, before.id, inUse);
      return checked(await core.update(tx, kind, before, values));
    },
    remove: async (tx, policy) => {
      await refuseUsed(core, tx, policy.id, inUse);
      await core.remove(tx, policy);
    },
  };
}

function checked(policy: CryptoPolicy): CryptoPolicy {
  if (policy.ike_version === 'v1' && (isAead(policy) || policy.auth_algorithm === 'aes-xcbc'))
    throw fail('bad-request', 'IKEv1 has no GCM, CCM or XCBC. Set ike_version to v2.');
  return policy;
}
