/** How busy a server was, as the cloud measures it each minute. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { type Load, loadOf, type SpanName, spans } from '../../api/usage/measures.ts';
import { Chart } from '../../components/chart.tsx';
import { Pick } from '../../components/form.tsx';
import { report } from '../../components/toasts.tsx';
import { amount, size } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';

const againMs = 60_000;

const names = Object.keys(spans) as readonly SpanName[];
const isName = (text: string): text is SpanName => Object.hasOwn(spans, text);

export function ServerMetrics({ id }: { readonly id: string }) {
  const span = useSignal<SpanName>('hour');
  const found = useSignal<{ readonly load: Load; readonly atMs: number } | undefined>(undefined);
  useEffect(() => {
    let isOver = false;
    const look = async () => {
      const load = await loadOf(id, span.value);
      if (!isOver) found.value = { load, atMs: Date.now() };
    };
    look().catch(report);
    const timer = setInterval(() => {
      // One that fails is followed by the next; what is shown says how old it is.
      if (!document.hidden) look().catch(() => undefined);
    }, againMs);
    return () => {
      isOver = true;
      clearInterval(timer);
    };
  }, [id, span.value]);
  return (
    <section class="wide">
      <h2>{p.server.load}</h2>
      {found.value !== undefined && (
        <>
          <div class="inline">
            <Pick
              label={p.server.since}
              options={names.map((name) => ({ id: name, name: p.server.spans[name] }))}
              value={span.value}
              set={(name) => {
                if (isName(name)) span.value = name;
              }}
            />
          </div>
          <Graphs {...found.value} span={span.value} />
        </>
      )}
    </section>
  );
}

interface GraphsProps {
  readonly load: Load;
  readonly atMs: number;
  readonly span: SpanName;
}

function Graphs({ load, atMs, span }: GraphsProps) {
  const [seconds, step] = spans[span];
  const common = { from: atMs - seconds * 1_000, to: atMs, stepMs: step * 1_000 };
  const all = Object.values(load) as readonly Load['read'][];
  if (all.every((points) => points.length === 0))
    return <p class="empty">{p.server.notMeasured}</p>;
  const rate = (bytes: number) => `${size(bytes)}/s`;
  const { arriving, leaving, read, written } = p.server.flows;
  return (
    <div class="graphs">
      <Chart
        {...common}
        title={p.server.processor}
        of={[{ name: '', points: load.processor }]}
        text={(percent) => `${amount(percent)} %`}
      />
      <Chart
        {...common}
        title={p.server.memory}
        of={[{ name: '', points: load.memory }]}
        text={size}
      />
      <Chart
        {...common}
        title={p.server.network}
        of={[
          { name: arriving, points: load.arriving },
          { name: leaving, points: load.leaving },
        ]}
        text={rate}
      />
      <Chart
        {...common}
        title={p.server.disks}
        of={[
          { name: read, points: load.read },
          { name: written, points: load.written },
        ]}
        text={rate}
      />
    </div>
  );
}
