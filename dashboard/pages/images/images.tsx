/** Images that servers can start from, and the way to bring one's own. */
import { deleteImage, images, sendImage, setImagePublic } from '../../api/images.ts';
import { isOperator, who } from '../../api/session.ts';
import { Button } from '../../components/button.tsx';
import { Filter, matches } from '../../components/filter.tsx';
import { More, shownMax } from '../../components/more.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { KnownState } from '../../components/state.tsx';
import { report } from '../../components/toasts.tsx';
import { Uploads } from '../../components/uploads.tsx';
import { size, w, when } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { deleteLater, isDeleting } from '../../live/pending-deletes.ts';

export function Images() {
  const all = useCollection(images)?.filter(({ id }) => !isDeleting(id));
  const shown = all?.filter(({ id, name }) => matches(name || id));
  return (
    <>
      <div class="title">
        <h1>{p.images.title}</h1>
      </div>
      <LoadProblem of={images} />
      <Uploads label={p.images.drop} send={({ file }, progress) => sendImage(file, progress)} />
      {all?.length === 0 && <p class="empty">{p.images.empty}</p>}
      <Filter of={all} />
      {shown !== undefined && shown.length > 0 && (
        <table class="things">
          <thead>
            <tr>
              <th scope="col">{p.images.name}</th>
              <th scope="col">{p.images.state}</th>
              <th scope="col">{p.images.size}</th>
              <th scope="col">{p.images.made}</th>
              {isOperator() && <th scope="col">{p.images.forAll}</th>}
              <td />
            </tr>
          </thead>
          <tbody>
            {shown.slice(0, shownMax).map((image) => (
              <tr key={image.id}>
                <th scope="row">
                  <Name of={image.name || image.id} />
                </th>
                <td>
                  <KnownState of={image.status} words={p.imageStates} />
                </td>
                <td class="number">{image.size !== null && size(image.size)}</td>
                <td class="time">{when(image.created_at)}</td>
                {isOperator() && (
                  <td data-label={p.images.forAll}>
                    <input
                      type="checkbox"
                      aria-label={p.images.forAllNamed(image.name)}
                      checked={image.visibility === 'public'}
                      onChange={(event) =>
                        setImagePublic(image.id, event.currentTarget.checked).catch(report)
                      }
                    />
                  </td>
                )}
                <td class="does">
                  <span class="actions">
                    {image.status === 'active' && (
                      <a class="button" href={`/servers?new&image=${image.id}`}>
                        {w.forms.server}
                      </a>
                    )}
                    {image.owner === who.value?.project?.id && !image.protected && (
                      <Button
                        label={p.images.delete(image.name)}
                        do={() =>
                          deleteLater(image, (isClosing) => deleteImage(image.id, isClosing))
                        }
                      >
                        ✕
                      </Button>
                    )}
                  </span>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      <More of={shown ?? []} />
    </>
  );
}
