// Tabs and their panel, following the WAI-ARIA pattern: one Tab stop, and arrow keys to switch tabs.

import { useId } from "preact/hooks";

export function Tabs({ name, tabs, chosen, onChoose }) {
  const id = useId();
  const current = tabs.find((tab) => tab.id === chosen) ?? tabs.find((tab) => tab.id !== "cause");
  const move = (event) => {
    const by = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (!by) return;
    event.preventDefault();
    const at = (tabs.indexOf(current) + by + tabs.length) % tabs.length;
    onChoose(tabs[at].id);
    event.currentTarget.children[at].focus();
  };
  return (
    <>
      <div role="tablist" aria-label={name} onKeyDown={move}>
        {tabs.map((tab) => (
          <button
            key={tab.id}
            id={`${id}-${tab.id}`}
            role="tab"
            aria-selected={tab === current}
            aria-controls={id}
            tabIndex={tab === current ? 0 : -1}
            onClick={() => onChoose(tab.id)}
          >
            {tab.name}
            {tab.count > 0 && <span class="faint"> {tab.count}</span>}
          </button>
        ))}
      </div>
      <div key={current.id} id={id} role="tabpanel" aria-labelledby={`${id}-${current.id}`}>
        {current.body}
      </div>
    </>
  );
}
