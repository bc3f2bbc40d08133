/** All containers of the project. */
import { useSignal } from '@preact/signals';
import {
  containers,
  createContainer,
  deleteContainer,
  storagePolicies,
} from '../../api/buckets/objects.ts';
import { slicesOf } from '../../api/buckets/segments.ts';
import { operands } from '../../command-words.ts';
import { Button } from '../../components/button.tsx';
import { Commands } from '../../components/command.tsx';
import { Filter, matches } from '../../components/filter.tsx';
import { Field } from '../../components/form.tsx';
import { InlineForm } from '../../components/inline-form.tsx';
import { More, shownMax } from '../../components/more.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { place } from '../../routes.ts';

export function Containers() {
  const listed = useCollection(containers);
  // Slices of large files belong to the container of the file.
  const slices = new Set(listed?.map(({ id }) => slicesOf(id)));
  const all = listed?.filter(({ id }) => !slices.has(id));
  const policies = useCollection(storagePolicies) ?? [];
  const policy = useSignal<string | undefined>(undefined);
  const shown = all?.filter(({ id }) => matches(id)) ?? [];
  const name = useSignal('');
  const create = async () => {
    await createContainer(name.value, policy.value);
    name.value = '';
  };
  return (
    <>
      <div class="title">
        <h1>{p.buckets.title}</h1>
      </div>
      <LoadProblem of={containers} />
      {all?.length === 0 && <p class="empty">{p.buckets.empty}</p>}
      <Filter of={all} />
      <ul class="rows">
        {shown.slice(0, shownMax).map(({ id, count, bytes }) => (
          <li key={id}>
            <span>
              <a href={`/buckets/${encodeURIComponent(id)}`}>
                <Name of={id} />
              </a>{' '}
              <small>
                {p.buckets.files(count)} · {size(bytes)}
              </small>
            </span>
            {count === 0 && (
              <Button label={p.buckets.remove(id)} do={() => deleteContainer(id)}>
                ✕
              </Button>
            )}
          </li>
        ))}
      </ul>
      <More of={shown} />
      <InlineForm at="below" button={p.buckets.create} do={create} disabled={name.value === ''}>
        <Field
          label={w.forms.bucket}
          value={name.value}
          set={(value) => (name.value = value)}
          focus={place.value.query.has('new')}
        />
        {policies.length > 1 && (
          <select
            aria-label={p.buckets.storagePolicy}
            value={policy.value ?? policies.find(({ isDefault }) => isDefault)?.id}
            onChange={(event) => (policy.value = event.currentTarget.value)}
          >
            {policies.map(({ id }) => (
              <option key={id}>{id}</option>
            ))}
          </select>
        )}
      </InlineForm>
      <Commands
        lines={[
          [
            ...['openstack', 'container', 'create'],
            ...(policy.value === undefined ? [] : ['--storage-policy', policy.value]),
            ...operands(name.value || 'NAME'),
          ],
        ]}
        send={() => createContainer(name.value || 'NAME', policy.value)}
      />
    </>
  );
}
