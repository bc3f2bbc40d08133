/** The latest messages of the controller's log. */

import { type LogEntry, recentLog } from '../../api/cluster/machines.ts';
import { lineText } from '../../components/command.tsx';
import { Filter, matchesFilter } from '../../components/fields.tsx';
import { Page, Tabs } from '../../components/layout.tsx';
import { State } from '../../components/state.tsx';
import { Table, textColumn, timeColumn } from '../../components/table.tsx';
import { moment, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { usePolling } from '../../live/use-polled.ts';
import { queryParam, withQuery } from '../../routes.ts';

const refreshMs = 10_000;
const kinds = { info: 'off', warn: 'working', error: 'bad' } as const;

export function LogPage() {
  const words = p.cluster.log;
  const least = Object.keys(kinds).find((name) => name === queryParam('level')) ?? 'info';
  const [entries, source] = useLoaded(least, () => recentLog(least), refreshMs);
  usePolling(source, refreshMs);
  return (
    <Page title={words.title} parents={[[w.nav.machines, '/machines']]}>
      <Tabs labels={words.filters} current={least} hrefOf={(level) => withQuery({ level })} />
      <Table<LogEntry & { readonly id: string }>
        rows={entries
          ?.filter(({ message }) => matchesFilter(message))
          .map((entry, at) => ({ ...entry, id: String(at) }))}
        source={source}
        toolbar={<Filter label={words.filter} />}
        isFiltered={queryParam('name') !== ''}
        empty={['audit', words.none]}
        columns={[
          timeColumn(words.time, (row) => row.time, moment),
          {
            title: words.level,
            cell: ({ level }) => (
              <State word={level} kind={kinds[level]} icon={level === 'info' ? 'off' : 'bad'} />
            ),
          },
          textColumn(words.message, (row) => row.message),
        ]}
      />
      <small>
        {words.more} <code>{lineText(['pileus', 'logs'])}</code>
      </small>
    </Page>
  );
}
