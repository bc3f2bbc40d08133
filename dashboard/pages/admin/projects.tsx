/** Projects with their members and limits, and everybody who can log in. */
import { memberships, people, projects } from '../../api/identity.ts';
import { Filter, matches } from '../../components/filter.tsx';
import { More } from '../../components/more.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { NewProject } from './new-project.tsx';
import { everybody, ProjectCard } from './project-card.tsx';
import { Users } from './users.tsx';

const cardsMax = 40;

export function People() {
  const all = useCollection(projects);
  const members = useCollection(memberships) ?? [];
  const users = useCollection(people) ?? [];
  const shown = all?.filter((project) => matches(project.name)) ?? [];
  return (
    <>
      <div class="title">
        <h1>{p.identity.title}</h1>
      </div>
      {[projects, memberships, people].map((of, at) => (
        <LoadProblem key={at} of={of} />
      ))}
      <NewProject />
      <Filter of={[...(all ?? []), ...users]} />
      {/* One for all cards: each of its own would list everybody again. */}
      <datalist id={everybody}>
        {users.map(({ id, name }) => (
          <option key={id} value={name} />
        ))}
      </datalist>
      {shown.slice(0, cardsMax).map((project) => (
        <ProjectCard
          key={project.id}
          project={project}
          members={members.filter((one) => one.project === project.id)}
        />
      ))}
      <More of={shown} max={cardsMax} />
      <Users users={users} />
    </>
  );
}
