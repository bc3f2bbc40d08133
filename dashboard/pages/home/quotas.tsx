/** What the project uses, beside what it may. */
import { type Limited, type Use, uses } from '../../api/limits.ts';
import { LoadProblem } from '../../components/problem.tsx';
import { size, w } from '../../i18n/index.ts';
import { language } from '../../i18n/language.ts';
import { useCollection } from '../../live/collection.ts';

const mib = 1024 ** 2;
const gib = 1024 ** 3;
const texts: Partial<Record<Limited, (amount: number) => string>> = {
  memory: (amount) => size(amount * mib),
  disk: (amount) => size(amount * gib),
  files: size,
};

/** From here on somebody should think of it. */
const nearlyAll = 0.9;

export function QuotaUsage() {
  const all = useCollection(uses);
  return (
    <section>
      <h2>{w.home.use}</h2>
      <LoadProblem of={uses} />
      <dl class="uses">
        {all?.map((one) => (
          <UseOf key={one.id} {...one} />
        ))}
      </dl>
    </section>
  );
}

function UseOf({ id, used, max }: Use) {
  const text = texts[id] ?? ((amount: number) => amount.toLocaleString(language));
  const name = w.home.uses[id];
  if (max === undefined)
    return (
      <div>
        <dt>{name}</dt>
        <dd>{text(used)}</dd>
      </div>
    );
  return (
    <div class={used >= max * nearlyAll ? 'full' : ''}>
      <dt>{name}</dt>
      <dd>
        {w.home.of(text(used), text(max))}
        <progress max={Math.max(max, 1)} value={used} aria-label={name} />
      </dd>
    </div>
  );
}
