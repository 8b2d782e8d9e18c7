<project xmlns="http://maven.apache.org/POM/4.0.0">
    <modelVersion>4.0.0</modelVersion>
    <groupId>org.example</groupId>
    <artifactId>kitchen</artifactId>
    <version>1</version>

    <properties>
        <maven.compiler.release>17</maven.compiler.release>
    </properties>

    <build>
        <sourceDirectory>.</sourceDirectory>
        <defaultGoal>
            org.apache.maven.plugins:maven-compiler-plugin:3.16.0:compile
            org.apache.maven.plugins:maven-dependency-plugin:3.7.0:copy-dependencies
        </defaultGoal>
    </build>

    <repositories>
        <repository>
            <id>sahkar</id>
            <url>${pool.url}/maven</url>
            <releases>
                <checksumPolicy>fail</checksumPolicy>
            </releases>
        </repository>
    </repositories>

    <dependencies>
        <dependency>
            <groupId>coop.sahkar</groupId>
            <artifactId>sahkar-client</artifactId>
            <version>${pool.version}</version>
        </dependency>
        <dependency>
            <groupId>coop.sahkar</groupId>
            <artifactId>sahkar-proto</artifactId>
            <version>${pool.version}</version>
        </dependency>
    </dependencies>
</project>
