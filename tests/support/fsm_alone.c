/* Goal: no entry can reach a view, so a change to a view can't change a digest.
 * Method: the build links this program with all of autonomy_fsm and no view. If that fails, see "Two libraries" in fsm/README.md. */
int main(void)
{
    return 0;
}
