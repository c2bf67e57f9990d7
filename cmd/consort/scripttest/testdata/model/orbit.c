#include <math.h>
#include <stdio.h>

int main(void) {
	for (double au; scanf("%lf", &au) == 1;)
		printf("%g %g\n", au, pow(au, 1.5));
}
