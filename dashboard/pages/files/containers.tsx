/** All containers of the project. */
import { useSignal } from '@preact/signals';
import {
  containers,
  createContainer,
  deleteContainer,
  storagePolicies,
} from '../../api/files/objects.ts';
import { slicesOf } from '../../api/files/slices.ts';
import { operands } from '../../command-words.ts';
import { useCollection } from '../../live/collection.ts';
import { Button } from '../../parts/button.tsx';
import { Commands } from '../../parts/command.tsx';
import { Filter, matches } from '../../parts/filter.tsx';
import { Field } from '../../parts/form.tsx';
import { Line } from '../../parts/line.tsx';
import { More, shownMax } from '../../parts/more.tsx';
import { Name } from '../../parts/name.tsx';
import { LoadProblem } from '../../parts/problem.tsx';
import { place } from '../../routes.ts';
import { size, w } from '../../words/index.ts';
import { p } from '../../words/pages.ts';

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
        <h1>{p.files.title}</h1>
      </div>
      <LoadProblem of={containers} />
      {all?.length === 0 && <p class="empty">{p.files.empty}</p>}
      <Filter of={all} />
      <ul class="rows">
        {shown.slice(0, shownMax).map(({ id, count, bytes }) => (
          <li key={id}>
            <span>
              <a href={`/files/${encodeURIComponent(id)}`}>
                <Name of={id} />
              </a>{' '}
              <small>
                {p.files.files(count)} · {size(bytes)}
              </small>
            </span>
            {count === 0 && (
              <Button label={p.files.remove(id)} do={() => deleteContainer(id)}>
                ✕
              </Button>
            )}
          </li>
        ))}
      </ul>
      <More of={shown} />
      <Line at="below" button={p.files.create} do={create} disabled={name.value === ''}>
        <Field
          label={w.forms.container}
          value={name.value}
          set={(value) => (name.value = value)}
          focus={place.value.query.has('new')}
        />
        {policies.length > 1 && (
          <select
            aria-label={p.files.storagePolicy}
            value={policy.value ?? policies.find(({ isDefault }) => isDefault)?.id}
            onChange={(event) => (policy.value = event.currentTarget.value)}
          >
            {policies.map(({ id }) => (
              <option key={id}>{id}</option>
            ))}
          </select>
        )}
      </Line>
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
