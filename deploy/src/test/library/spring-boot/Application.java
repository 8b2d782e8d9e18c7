import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;

@EnableAutoConfiguration
public class Application {
    public static void main(String[] args) throws Exception {
        try (var context = SpringApplication.run(Application.class)) {
            Kitchen.main(args);
        }
    }
}
