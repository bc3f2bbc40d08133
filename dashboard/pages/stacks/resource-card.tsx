/** Details of one stack resource. */

import { pathOf, type Resource } from '../../api/stacks.ts';
import { Copyable } from '../../components/copy.tsx';
import { DetailList } from '../../components/layout.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { StackState } from './stack-state.tsx';

const pages: readonly (readonly [type: RegExp, page: (id: string) => string])[] = [
  [/^OS::Nova::Server$/, (id) => `/servers/${id}`],
  [/^OS::Cinder::Volume$/, (id) => `/volumes/${id}`],
  [/^OS::Neutron::Net$/, (id) => `/networks/${id}`],
  [/^OS::Neutron::SecurityGroup$/, (id) => `/security-groups/${id}`],
  [/^OS::Neutron::FloatingIP/, () => '/floating-ips'],
  [/^OS::Cinder::/, () => '/volumes'],
  [/^OS::Neutron::/, () => '/networks'],
  [/^OS::Swift::Container$/, (id) => `/buckets/${encodeURIComponent(id)}`],
  [/^OS::Glance::/, () => '/images'],
  [/^OS::Nova::KeyPair$/, () => '/access/key-pairs'],
];

const pageOf = ({ within, physicalId, type }: Resource): string | undefined =>
  within === undefined
    ? physicalId === ''
      ? undefined
      : pages.find(([kind]) => kind.test(type))?.[1](physicalId)
    : pathOf(within);

export function ResourceCard({ of }: { readonly of: Resource }) {
  const { id, type, status, reason, physicalId, needs } = of;
  const page = pageOf(of);
  return (
    <div class="card">
      <div class="title">
        <h2>{id}</h2>
        <StackState status={status} />
        {page !== undefined && (
          <a class="button" href={page}>
            {p.networks.open(id)}
          </a>
        )}
      </div>
      {status.endsWith('FAILED') && <p class="problem">{reason}</p>}
      <DetailList
        of={{
          [w.type]: type,
          ID: physicalId && <Copyable text={physicalId} />,
          [p.stacks.needs]: needs.join(', '),
        }}
      />
    </div>
  );
}
