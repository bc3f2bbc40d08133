import type { ComponentChildren } from 'preact';

interface TableProps {
  /** What stands above each column; nothing above buttons. */
  readonly columns: readonly string[];
  readonly children: ComponentChildren;
}

export const Table = ({ columns, children }: TableProps) => (
  <table class="things">
    <thead>
      <tr>
        {columns.map((column, at) =>
          column === '' ? (
            <td key={at} />
          ) : (
            <th key={at} scope="col">
              {column}
            </th>
          ),
        )}
      </tr>
    </thead>
    <tbody>{children}</tbody>
  </table>
);
