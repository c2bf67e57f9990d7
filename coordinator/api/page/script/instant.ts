// Forms that only choose a view need no button: a choice sends them.

/** sendOnChoice sends a form with data-instant when a list or a box in it changes. */
export function sendOnChoice(): void {
  document.addEventListener("change", ({ target }) => {
    if (target instanceof Element && target.matches("form[data-instant] :is(select, [type=checkbox])")) {
      target.closest("form")!.requestSubmit();
    }
  });
}
