/** The project's long-running operations. */

import {
  cancelOperation,
  isOperationRunning,
  listOperations,
  type Operation,
} from '../../api/operations.ts';
import { Filter } from '../../components/fields.tsx';
import { Page } from '../../components/layout.tsx';
import { OperationName, OperationState } from '../../components/operation.tsx';
import { Table, timeColumn } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { failureText } from '../../i18n/problem-text.ts';
import { usePaged } from '../../live/use-loaded.ts';
import { queryParam } from '../../routes.ts';

export function Activity() {
  const request = queryParam('request').trim();
  const paged = usePaged<Operation>(request, (page) => listOperations(request, page));
  return (
    <Page title={w.nav.activity}>
      <Table<Operation>
        {...paged}
        toolbar={<Filter label={w.activity.find} param="request" />}
        isFiltered={request !== ''}
        empty={['activity', w.activity.empty]}
        columns={[
          { title: w.activity.what, cell: (row) => <OperationName of={row} /> },
          {
            title: w.status,
            kind: 'long',
            sort: (row) => row.state,
            cell: (row) => (
              <>
                <OperationState of={row} />
                {row.error && <p class="field-error">{failureText(row.error)}</p>}
              </>
            ),
          },
          timeColumn(w.activity.begun, (row) => row.created_at),
          {
            title: p.cloud.requestId,
            kind: 'long',
            cell: (row) => row.request_id && <small class="mono">{row.request_id}</small>,
          },
        ]}
        actions={(row) => [
          isOperationRunning(row) && {
            label: w.cancel,
            isInline: true,
            run: () => cancelOperation(row.id),
          },
        ]}
      />
    </Page>
  );
}
