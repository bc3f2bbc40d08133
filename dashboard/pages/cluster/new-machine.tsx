/** How to join a machine, with the plan of the data that it would receive. */

import { useSignal } from '@preact/signals';
import type { Health } from '../../api/cloud.ts';
import { invite, joinPlanOf } from '../../api/cluster/machines.ts';
import { currentSession } from '../../api/session.ts';
import { lineText } from '../../components/command.tsx';
import { CodeBlock } from '../../components/copy.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Field, useFields } from '../../components/fields.tsx';
import { Form } from '../../components/form.tsx';
import { SizeField } from '../../components/size-field.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useDebouncedRequest } from '../../live/use-debounced-request.ts';
import { parseSize } from '../../sizes.ts';
import { PlanAnswer } from './plan.tsx';

const gib = 1024 ** 3;
const devicesMax = 100;

export function NewMachine({ cloud: { machines, devices } }: { readonly cloud: Health }) {
  const model = devices.find(({ sizeBytes }) => sizeBytes > 0);
  const [{ count, size }, bind] = useFields({
    count: String(devices.filter(({ node }) => node === model?.node).length || 1),
    size: `${Math.ceil((model?.sizeBytes ?? gib) / gib)} GiB`,
  });
  const bytes = parseSize(size) ?? 0;
  const isValid = Number(count) >= 1 && Number(count) <= devicesMax && bytes >= gib;
  const sizes = isValid ? Array.from({ length: Number(count) }, () => bytes) : [];
  const plan = useDebouncedRequest(isValid ? `${count} ${bytes}` : undefined, () =>
    joinPlanOf(sizes),
  );
  const token = useSignal('TOKEN');
  const createToken = async () => {
    token.value = (await invite()).token;
  };
  return (
    <Dialog title={w.forms.machine} kind="side broad">
      <h3>1. {p.cluster.checkPlan}</h3>
      <div class="tiles">
        <Field
          label={p.cluster.deviceCount}
          hint={p.hints.forecast}
          type="number"
          min={1}
          max={devicesMax}
          {...bind('count')}
          focus
        />
        <SizeField label={p.cluster.deviceSize} hint={p.hints.forecast} {...bind('size')} />
      </div>
      <PlanAnswer of={plan} />
      <h3>2. {p.cluster.getToken}</h3>
      {machines.length === 1 && machines[0]?.address.startsWith('127.') && (
        <>
          <p>{p.cluster.onLoopback}</p>
          <CodeBlock
            text={`${lineText(['pileus', 'down'])} && ${lineText(['pileus', 'up', '--host', 'ADDRESS'])}`}
          />
        </>
      )}
      {currentSession.value?.may.includes('member:invite') ? (
        <Form button={p.cluster.createToken} isInline submit={createToken} />
      ) : (
        <>
          <p>{p.cluster.tokenByCommand}</p>
          <CodeBlock text={lineText(['pileus', 'invite'])} />
        </>
      )}
      <h3>3. {p.cluster.runJoin}</h3>
      <CodeBlock
        text={[
          `pileus join ${token.value}`,
          ...sizes.map((_, at) => `--device /disks/${at + 1}`),
        ].join(' ')}
      />
    </Dialog>
  );
}
