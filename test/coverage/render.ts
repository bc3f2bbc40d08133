/** Generates docs/api-coverage.md from the route tables. A tidy test checks that it is current. */

import { alarmApiRoutes } from '../../cloud/alarm/service.ts';
import { balancerApiRoutes } from '../../cloud/balancer/service.ts';
import { bareMetalApiRoutes } from '../../cloud/baremetal/service.ts';
import { billingApiRoutes } from '../../cloud/billing/service.ts';
import { imageApiRoutes } from '../../cloud/image/service.ts';
import { meteringApiRoutes } from '../../cloud/metering/service.ts';
import { networkRoutes } from '../../cloud/network/service.ts';
import { stackApiRoutes } from '../../cloud/orchestration/service.ts';
import { placementRoutes } from '../../compute-hooks/placement/routes.ts';
import { placementMax, placementMin } from '../../compute-hooks/placement/versions.ts';
import { computeApiRoutes } from '../../compute-hooks/service.ts';
import * as nova from '../../compute-hooks/versions.ts';
import { controlRoutes } from '../../core/control/service.ts';
import { secretApiRoutes } from '../../core/secret/service.ts';
import * as barbican from '../../core/secret/versions.ts';
import { volumeApiRoutes } from '../../core/volume/service.ts';
import * as cinder from '../../core/volume/versions.ts';
import { serviceTable } from '../../server/control-plane/services/service-table.ts';
import { reasons } from '../conformance/client-options/reasons.ts';
import { alarmRows } from './alarms.ts';
import { balancerRows } from './balancers.ts';
import { bareMetalRows } from './baremetal.ts';
import { billingRows } from './billing.ts';
import { computeRows } from './compute.ts';
import { hypervisorRows } from './hypervisors.ts';
import { identityOperations } from './identity.ts';
import { imageRows } from './image.ts';
import { meteringRows } from './metering.ts';
import { networkRows } from './network.ts';
import { absentTypeRows, stackRows, typeRows } from './orchestration.ts';
import { placementRows } from './placement.ts';
import { s3Rows, s3Sections } from './s3.ts';
import { secretRows } from './secret.ts';
import { swiftEntries } from './swift.ts';
import { upstreamServices } from './upstream.ts';
import { volumeRows } from './volume.ts';

/** A universal stub for the services that route tables capture but use only in handlers. */
export function universalStub(): never {
  const target = () => undefined;
  const proxy: unknown = new Proxy(target, {
    get: () => proxy,
    apply: () => proxy,
    construct: () => Object(proxy),
  });
  return proxy as never;
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const lines = [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`);
  return lines.join('\n');
}

function s3Section(): string[] {
  const rows = s3Rows();
  const works = rows.filter(({ state }) => state === 'works').length;
  return [
    `## S3: ${works} of ${rows.length} operations`,
    ...s3Sections,
    table(
      ['Operation', 'State', 'Note', 'boto3 tests'],
      rows.map(({ operation, state, note, tests }) => [operation, state, note, tests]),
    ),
  ];
}

function identitySection(): string[] {
  const operations = identityOperations(universalStub());
  const works = operations.filter((operation) => operation.state === 'works').length;
  const rows = operations.map(({ name, state, policy }) => [`\`${name}\``, state, policy]);
  return [
    `## Identity (Keystone v3): ${works} of ${operations.length} operations`,
    'Log-in methods: password, token, totp, application_credential, and those of OpenID Connect providers; refused: external, oauth1, saml2, kerberos. Federation mappings with `schema_version` 2.0 or 3.0 return 501. OAuth 1.0a consumers can be registered, its delegation is refused.',
    table(['Operation', 'State', 'Policy rule'], rows),
  ];
}

function controlSection(): string[] {
  const rows = controlRoutes(universalStub()).map(({ method, path, policy }) => [
    `\`${method} ${path}\``,
    `\`${policy}\``,
  ]);
  return [
    '## Control (Pileus’s own)',
    'Paths are under `/control`; [control-api.md](operator/control-api.md) describes the requests and responses.',
    table(['Operation', 'Rule'], rows),
  ];
}

export function renderCoverage(): string {
  const absent = Object.entries(upstreamServices).filter(([type]) => !(type in serviceTable));
  return [
    '# API coverage',
    'Generated from the route tables by `node test/coverage/write.ts`. An unsupported operation returns its API’s own error.',
    '## Swift',
    table(
      ['Operation or middleware', 'Parameters, headers, kinds', 'State', 'Note'],
      swiftEntries.map(({ operation, parts, state, note }) => [
        operation,
        parts,
        state,
        note ?? '',
      ]),
    ),
    ...s3Section(),
    '## SFTP (version 3)',
    'Not implemented: writing into or appending to an existing file, links, stored times, owners and permissions, renaming a bucket or a folder of more than 1,000 objects, and all extensions except `posix-rename` and `limits`. SSH offers no shell, commands, `scp -O`, forwarding, compression, ChaCha20, certificates or security keys, and temporary keys of STS cannot log in. FTP and WebDAV are not implemented.',
    ...identitySection(),
    '## Image (Glance v2)',
    table(['Operation', 'Parameters', 'State', 'Note'], imageRows(imageApiRoutes(universalStub()))),
    `## Volume (Cinder v3, microversions ${cinder.versionMin} to ${cinder.versionMax})`,
    'Paths are under `/v3/{project_id}` and, since 3.67, under `/v3`.',
    table(['Operation', 'State', 'Rule or note'], volumeRows(volumeApiRoutes(universalStub()))),
    '### iSCSI',
    'Targets refuse the SCSI commands MODE SELECT, ORWRITE, PRE-FETCH, REPORT SUPPORTED OPERATION CODES, EXTENDED COPY, LOG SENSE and FORMAT UNIT, and of PERSISTENT RESERVE OUT the action REGISTER AND MOVE and the flags APTPL and SPEC_I_PT.',
    `## Compute (Nova 2.1, microversions ${nova.versionMin} to ${nova.versionMax})`,
    'Paths are under `/v2.1`; an action is named by the only key of the request body. Refused: a flavor or image that requires Secure Boot, a virtual TPM or encryption of memory or local disks, and, as in Nova, a mapping of an image to a further local disk.',
    table(['Operation', 'State', 'Rule or note'], computeRows(computeApiRoutes(universalStub()))),
    '### Hypervisors',
    table(['Kind of host', 'State', 'Tested by'], hypervisorRows),
    `## Placement (microversions ${placementMin} to ${placementMax})`,
    table(['Operation', 'State', 'Rule or note'], placementRows(placementRoutes(universalStub()))),
    '## Network (Neutron 2.0)',
    'Paths are under `/v2.0`; `GET /v2.0/extensions` lists the supported extensions.',
    table(['Operation', 'State', 'Note'], networkRows(networkRoutes(universalStub()))),
    `## Key manager (Barbican v1, microversions ${barbican.versionMin} to ${barbican.versionMax})`,
    'The only external key store is Vault. Hardware security modules (PKCS #11) and KMIP servers are not implemented.',
    table(['Operation', 'State', 'Rule or note'], secretRows(secretApiRoutes(universalStub()))),
    '## Orchestration (Heat v1)',
    'Paths are under `/v1/{project_id}`; [stacks.md](user/stacks.md) describes templates.',
    table(['Operation', 'State', 'Rule or note'], stackRows(stackApiRoutes(universalStub()))),
    '### Types of resources',
    table(['Type', 'Note'], typeRows()),
    'As in Heat’s default environment, `OS::Quantum*` stands for `OS::Neutron*`, and `OS::Ceilometer::Gnocchi*` for `OS::Aodh::Gnocchi*`.',
    '### Missing types of resources',
    'A template that uses one of these types is refused. So are the other names in Heat’s default environment: `OS::Metering::Alarm`, `OS::Ceilometer::Alarm`, `OS::Ceilometer::CombinationAlarm` and `AWS::CloudWatch::Alarm`, which need retired alarm types, and `AWS::RDS::DBInstance`, a template that installs MySQL in a Fedora guest.',
    table(['Types', 'Reason'], absentTypeRows()),
    '## Bare metal (Ironic v1)',
    'Microversions 1.11 to 1.51, all with the same fields. [bare-metal.md](operator/bare-metal.md) describes the setup.',
    table(
      ['Operation', 'State', 'Rule or note'],
      bareMetalRows(bareMetalApiRoutes(universalStub())),
    ),
    '## Measures (Gnocchi v1)',
    '[metering.md](user/metering.md) describes how measures are stored and queried.',
    table(['Operation', 'State', 'Rule or note'], meteringRows(meteringApiRoutes(universalStub()))),
    '## Rating (CloudKitty v1 and v2)',
    '[billing.md](operator/billing.md) describes prices and invoices.',
    table(['Operation', 'State', 'Rule or note'], billingRows(billingApiRoutes(universalStub()))),
    '## Load balancers (Octavia v2)',
    'Every path is also served below `/v2.0`. [load-balancers.md](user/load-balancers.md) describes the differences from Octavia.',
    table(['Operation', 'State', 'Rule or note'], balancerRows(balancerApiRoutes(universalStub()))),
    '## Alarms (Aodh v2)',
    '[alarms.md](user/alarms.md) describes alarm rules and actions.',
    table(['Operation', 'State', 'Rule or note'], alarmRows(alarmApiRoutes(universalStub()))),
    ...controlSection(),
    '## Options of the `openstack` client',
    'Each option of the installed client is tested against a cloud by `./pileus test --kind release client-options`. A service refuses the options that it does not support. These options are not tested; `node test/coverage/client-options.ts` lists them individually:',
    table(
      ['Options', 'Why'],
      reasons.map(({ what, why }) => [what, why]),
    ),
    '## Other services',
    `Not implemented: ${absent.map(([, name]) => name).join(', ')}.`,
    '',
  ]
    .join('\n\n')
    .replace(/\n\n$/, '\n');
}
