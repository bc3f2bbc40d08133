/** Links that everybody can read one file by, until they end. */
import { useSignal } from '@preact/signals';
import { linkTo } from '../../api/buckets/links.ts';
import { Button } from '../../components/button.tsx';
import { Copied } from '../../components/copied.tsx';
import { when } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';

const hourS = 3_600;
const spans = { hour: hourS, day: 24 * hourS, week: 7 * 24 * hourS } as const;

interface SharingProps {
  readonly container: string;
  readonly name: string;
}

export function Sharing({ container, name }: SharingProps) {
  const made = useSignal<{ readonly link: string; readonly until: string } | undefined>(undefined);
  const make = async (seconds: number) => {
    const until = new Date(Date.now() + seconds * 1_000).toISOString();
    made.value = { link: await linkTo(container, name, seconds), until };
  };
  return (
    <section class="below">
      <h3>{p.buckets.share}</h3>
      <small>{p.buckets.shareWhy}</small>
      <div class="actions">
        {(['hour', 'day', 'week'] as const).map((span) => (
          <Button key={span} do={() => make(spans[span])}>
            {p.buckets.spans[span]}
          </Button>
        ))}
      </div>
      {made.value !== undefined && (
        <>
          <Copied text={made.value.link} />
          <small>{p.buckets.until(when(made.value.until))}</small>
        </>
      )}
    </section>
  );
}
